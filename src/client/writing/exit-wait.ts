/** Keeps a process that has nothing else to do alive for its late deletes, and says on stderr what it gives up. */

import { HengeError } from '../base/errors.js';
import { clearTimeout, setTimeout } from '../base/timers.js';

export interface Debtor {
  readonly exitWaitMs: number;
  /** Returns the number of keys. */
  giveUpAll(error: HengeError): number;
}

/** The timers of those that the process is waiting for. */
const debtors = new Map<Debtor, NodeJS.Timeout | undefined>();

let hasWarned = false;

/** For a client without a listener, as those of adapters are. */
export function warnOfUndeleted({ message }: HengeError): void {
  if (hasWarned) return;
  hasWarned = true;
  const text = `Henge: keys may keep old values, since their late deletes were given up: ${message}`;
  process.emitWarning(`${text}. The event undeleted names them.`, { code: 'HENGE_UNDELETED' });
}

export function waitAtExit(debtor: Debtor): void {
  if (debtors.size === 0) process.on('beforeExit', wait).on('exit', giveUpAll);
  debtors.set(debtor, undefined);
}

export function cancelWaitAtExit(debtor: Debtor): void {
  clearTimeout(debtors.get(debtor));
  if (debtors.delete(debtor) && debtors.size === 0) process.off('beforeExit', wait).off('exit', giveUpAll);
}

function wait(): void {
  for (const debtor of debtors.keys()) {
    const timer = setTimeout(() => giveUp(debtor), debtor.exitWaitMs);
    debtors.set(debtor, timer);
  }
}

function giveUpAll(): void {
  for (const debtor of debtors.keys()) giveUp(debtor);
}

function giveUp(debtor: Debtor): void {
  hasWarned = true;
  const keys = debtor.giveUpAll(new HengeError('UNREACHABLE', 'the process ends before the keys could be deleted'));
  if (keys > 0)
    console.error(
      `Henge: the process ends with undelivered deletes. Keys that may keep an old value: at least ${keys}`,
    );
}
