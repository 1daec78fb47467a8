/**
 * Gathers the calls of many HTTP requests. Each request arrives in a tick of its own, so the client would make one
 * system call for each. Calls that wait for the end of the event loop's turn share one; an idle process waits for
 * nothing.
 */
import { afterPoll } from '../../client/base/real-time.js';

let end: Promise<void> | undefined;

export function endOfTurn(): Promise<void> {
  end ??= afterPoll().then(() => {
    end = undefined;
  });
  return end;
}
