/**
 * Puts the waits of client/base/real-time.ts on an application's timers while a world runs. That file keeps the
 * scheduler's method when it is loaded, so a process must import this one first.
 */
import { scheduler } from 'node:timers/promises';

const methods: typeof scheduler = Object.getPrototypeOf(scheduler);
const [realWait, realSetTimeout] = [methods.wait, setTimeout];

methods.wait = (ms, options) =>
  setTimeout === realSetTimeout
    ? realWait.call(scheduler, ms, options)
    : new Promise((resolve) => setTimeout(resolve, ms));
