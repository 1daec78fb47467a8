/**
 * Gathers the calls of many HTTP requests. Each request arrives in a tick of its own, so the client would make one
 * system call for each. Calls that wait for the end of the event loop's turn share one; an idle process waits for
 * nothing.
 */
import { setImmediate } from 'node:timers';

/** Taken early, because the fake timers of an app's tests would hold the calls for ever. */
const afterPoll = setImmediate;

let end: Promise<void> | undefined;

export function endOfTurn(): Promise<void> {
  end ??= new Promise((resolve) => {
    afterPoll(() => {
      end = undefined;
      resolve();
    });
  });
  return end;
}
