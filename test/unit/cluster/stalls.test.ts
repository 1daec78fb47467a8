/** When a link counts as one that keeps stalling. */
import { expect, test } from 'vitest';
import { Stalls } from '../../../src/cluster/health/stalls.js';

/** Looks twice a second. A digit is progress on that connection, and a dot is none. Returns the last verdict. */
function isRecurring(looks: string, knowsConnections = true): boolean {
  const stalls = new Stalls();
  let [silentMs, connection] = [0, 0];
  for (const [at, look] of [...looks].entries()) {
    if (look !== '.') connection = Number(look);
    silentMs = look === '.' ? silentMs + 500 : 0;
    stalls.look(silentMs, 500 * at, knowsConnections ? connection : undefined);
  }
  return stalls.isRecurring;
}

const UNTIL_HANG_UP = '.'.repeat(11);

test('a link keeps stalling if the next one stalls too, and the life of a third one does not end that', () => {
  expect(isRecurring(`1${UNTIL_HANG_UP}2...`)).toBe(false);
  expect(isRecurring(`1${UNTIL_HANG_UP}2....`)).toBe(true);
  expect(isRecurring(`1${UNTIL_HANG_UP}2${UNTIL_HANG_UP}3`)).toBe(true);
});

test('one silence is no recurring stall, however long it is', () => {
  expect(isRecurring(`1${'.'.repeat(100)}`)).toBe(false);
  expect(isRecurring(`1${'.'.repeat(100)}2....`)).toBe(false);
});

test('gaps between the responses on one full link do not count, but gaps without any byte do', () => {
  expect(isRecurring('1......1......1......')).toBe(false);
  expect(isRecurring('1......1......', false)).toBe(true);
});

test('a link is sound again when it has outlasted a cycle', () => {
  expect(isRecurring(`1${UNTIL_HANG_UP}2....${'3'.repeat(15)}`)).toBe(true);
  expect(isRecurring(`1${UNTIL_HANG_UP}2....${'3'.repeat(16)}`)).toBe(false);
});
