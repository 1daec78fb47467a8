/** The commands of a client that is closed, or is being closed. Each fails with CLOSED. */

import { rejectLater } from '../base/clock.js';
import { closedError } from '../base/errors.js';
import type { Commands } from './tracing.js';

const refuse = (): Promise<never> => rejectLater(closedError());

async function* scan(): AsyncGenerator<never> {
  yield await refuse();
}

export const CLOSED = new Proxy({}, { get: (_, command) => (command === 'scan' ? scan : refuse) }) as Commands;
