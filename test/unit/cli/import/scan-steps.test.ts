/** The size of the steps of an import's SCAN. */
import { expect, test } from 'vitest';
import { Budget } from '../../../../src/cli/import/budget.js';
import type { Connection } from '../../../../src/cli/import/connection.js';
import { Scan } from '../../../../src/cli/import/scan.js';
import { Selection } from '../../../../src/cli/import/selection.js';

test('after a long name the steps stay small for a while, and then grow again', async () => {
  const isLong = (at: number) => at === 0 || (at >= 200 && at < 210);
  const names = Array.from({ length: 5_000 }, (_, at) => Buffer.alloc(isLong(at) ? 60_000 : 10));
  const steps: Buffer[][] = [];
  const call = async (_command: string, cursor: string, ...words: string[]) => {
    const end = Number(cursor) + Number(words.at(-1));
    steps.push(names.slice(Number(cursor), end));
    return [Buffer.from(end < names.length ? `${end}` : '0'), steps.at(-1)];
  };
  const connection = { call, callIfAllowed: async () => 'run_id:1' } as unknown as Connection;
  const scan = new Scan(new Selection([], 0), 500, new Budget(100_000), () => {});
  while (!scan.isDone) await scan.next(connection);
  expect(Math.max(...steps.map((step) => Buffer.concat(step).length))).toBeLessThanOrEqual(120_000);
  expect(steps.at(-2)).toHaveLength(500);
});
