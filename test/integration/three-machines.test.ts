/** Runs commands of docs/operating/deployment.md exactly as they are printed there, on machines of their own. */
// @module-tag slow
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { scratch } from '../../rig/folders.js';
import { isEtcdInstalled } from '../support/etcd.js';
import { TestMachines } from '../support/machines.js';
import { mayPartition } from '../support/network.js';
import { blocksOf, environmentIn, type Line, OWN } from '../support/printed-commands.js';

const TIMEOUT_MS = 180_000;
const DAEMON = /^(etcd|henge serve|henge verify) /;

/** Later events in the cluster's life. Nodes and etcd start with the page's commands. */
function laterChanges(documented: readonly Line[]): Line[][] {
  const own = (text: string): Line => ({ host: OWN, text });
  const on = (host: string) => documented.find((line) => line.host === host) as Line;
  const inZoneOfC = (name: string, host: string): Line[] => {
    const text = on('10.0.0.3').text.replace(/\bc\b/g, name).replace('10.0.0.3', host);
    return [own(`henge cert ${name} ${host}`), { host, text }];
  };
  const etcd = on('10.0.0.9');
  return [
    [own('henge remove c'), ...inZoneOfC('d', '10.0.0.4')],
    [own('henge verify --allow slow'), on('10.0.0.1'), own('henge status')],
    inZoneOfC('e', '10.0.0.5'),
    [own('henge get greeting'), own('henge remove d e')],
    [{ ...etcd, text: `${etcd.text} --data-dir new.etcd` }, own('henge status')],
  ];
}

test.skipIf(!mayPartition || !isEtcdInstalled)(
  'the commands for three machines by hand work as printed',
  {
    timeout: TIMEOUT_MS,
  },
  async () => {
    const documented = blocksOf('docs/operating/deployment.md', 'Three machines by hand');
    const blocks = [...documented, ...laterChanges(documented.flat())];
    const hosts = new Set([OWN, ...blocks.flat().map(({ host }) => host)]);
    using folder = scratch();
    await using machines = await TestMachines.open(folder.path, environmentIn(folder.path), ...hosts);
    const daemons = new Map<string, ReturnType<TestMachines['start']>>();
    const exports = blocks.flat().flatMap(({ text }) => (text.startsWith('export ') ? [text] : []));
    const onOwn = (line: string) => machines.run(OWN, [...exports, line].join('\n'));

    /** Runs a block of commands. A command that goes on running first ends what ran on its machine before. */
    async function follow(block: readonly Line[] | undefined): Promise<readonly string[]> {
      const printed: string[] = [];
      for (const { host, text } of block ?? []) {
        if (DAEMON.test(text)) {
          await end(host);
          const variables = host === OWN ? exports.map((line) => `${line}\n`).join('') : '';
          daemons.set(host, machines.start(host, `${variables}exec ${text} > ${host}.log 2>&1`));
        } else if (text === 'henge status') {
          while ((await onOwn(text)).status !== 0) await sleep(100);
        } else if (!exports.includes(text)) {
          const output = await onOwn(text);
          expect(output.status, `${text}\n${output.text}`).toBe(0);
          printed.push(output.text);
        }
      }
      return printed;
    }
    async function end(host: string): Promise<void> {
      const daemon = daemons.get(host);
      if (!daemons.delete(host) || daemon === undefined) return;
      const status = await machines.interrupt(daemon);
      expect(status, readFileSync(join(folder.path, `${host}.log`), 'utf8')).toBe(0);
    }
    async function losePower(...hosts: readonly string[]): Promise<void> {
      await Promise.all(
        hosts.map(async (host) => {
          const daemon = daemons.get(host);
          if (daemons.delete(host) && daemon !== undefined) await machines.kill(daemon);
        }),
      );
    }
    /** Waits until `henge status` lists these members, all of them in. */
    async function areIn(names: string): Promise<void> {
      const wanted = [...names].map((name) => `${name} in`).join();
      for (;;) {
        const { status, text } = await onOwn('henge status --json');
        const nodes = status === 0 ? (JSON.parse(text) as { nodes: { name: string; state: string }[] }).nodes : [];
        if (nodes.map(({ name, state }) => `${name} ${state}`).join() === wanted) return;
        await sleep(100);
      }
    }

    const [prepare, serve, use, replace, upgrade, moreInZone, zoneLost, newEtcd] = blocks;
    await follow(prepare);
    await follow(serve);
    await areIn('abc');
    expect((await follow(use)).at(-1)).toBe('hello');

    await follow(blocksOf('docs/operating/rebalancing.md', 'Planning a change')[0]);

    await losePower('10.0.0.3');
    await follow(replace);
    await areIn('abd');
    expect((await onOwn('henge get greeting')).text).toBe('hello');

    await follow(upgrade);
    await end(OWN);

    await follow(moreInZone);
    await areIn('abde');
    await losePower('10.0.0.4', '10.0.0.5');
    expect((await follow(zoneLost))[0]).toBe('hello');
    await areIn('ab');

    await losePower('10.0.0.9');
    await follow(newEtcd);
    expect((await onOwn('henge get greeting')).text).toBe('hello');
  },
);
