/** A node that has stepped aside and was then given up has no links, which would show that it is still cut off. */
import { expect, test } from 'vitest';
import { CutOff, type Links } from '../../../src/cluster/control/cut-off.js';
import { AliveRecord, type ControlEnv, EpochRecord, type MemberRecord, NO_REPORT } from '../../../src/cluster/index.js';

const TICK_MS = 100;

function linksOf(names: string, unreachable: readonly string[] = [], leased = names) {
  const base = [...names].map((name) => ({ name, number: name.charCodeAt(0), zone: '', weight: 1 }));
  const aliveOf = (name: string) =>
    AliveRecord.parse({ name, incarnation: name, epoch: 5, syncedEpoch: 5, ...(name === 'a' && { unreachable }) });
  const alive = new Map([...leased].map((name) => [name, aliveOf(name)]));
  return { current: EpochRecord.parse({ epoch: 5, base }), alive, rf: 2 };
}

/** The node a, which cannot open connections to b, c and d. */
function nodeAside() {
  const node = { nowMs: 0, isAside: false, dials: 0, blocked: new Set('bcd') };
  const env: Partial<ControlEnv> = {
    monoMs: () => node.nowMs,
    log: () => {},
    connects: ({ name }, _timeoutMs, done) => {
      node.dials++;
      done(!node.blocked.has(name));
    },
  };
  const member = { copies: NO_REPORT, stepAside: (isAside: boolean) => Object.assign(node, { isAside }) };
  const recordOf = (name: string) => ({ name }) as MemberRecord;
  const cutOff = new CutOff(env as ControlEnv, { self: 'a', ttlMs: 3_000, member, recordOf });
  const run = (forMs: number, links: Links) => {
    for (const untilMs = node.nowMs + forMs; node.nowMs < untilMs; node.nowMs += TICK_MS) cutOff.look(links);
  };
  run(5_000, linksOf('abcd', [...'bcd']));
  expect(node.isAside).toBe(true);
  return { node, run };
}

test('it stays out until it can connect to most members', () => {
  const { node, run } = nodeAside();

  run(600_000, linksOf('bcd'));
  expect(node.isAside).toBe(true);
  node.blocked.delete('b');
  run(10_000, linksOf('bcd'));
  expect(node.isAside).toBe(true);
  node.blocked.delete('c');
  run(2_000, linksOf('bcd'));
  expect(node.isAside).toBe(false);
});

test('it dials each member at most once a second', () => {
  const { node, run } = nodeAside();

  run(60_000, linksOf('bcd'));

  expect(node.dials).toBeLessThanOrEqual(3 * 60);
});

test('it does not wait for members that have died', () => {
  const { node, run } = nodeAside();

  run(10_000, linksOf('bcd', [], ''));

  expect(node.isAside).toBe(false);
});
