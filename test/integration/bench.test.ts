// @module-tag slow
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { mkdtemp, readdir, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { APP_PARTS } from '../../bench/compare/apps/index.js';
import { findProgram, PEERS, visitorCores } from '../../bench/compare/contenders/index.js';
import { ALL_PARTS } from '../../bench/compare/index.js';
import { fill } from '../../bench/load/native.js';
import { compiledScript } from '../../bench/paths.js';
import { TOPICS } from '../../bench/publish/topics.js';
import type { SuiteReport } from '../../bench/suite-report.js';
import { TestAuthority } from '../../rig/certificates.js';
import { obstacleToQuotas } from '../../rig/cpu-quota.js';
import { obstacleToNetwork, obstacleToShaping } from '../../rig/network/index.js';
import { descendants } from '../../rig/process.js';
import { readReport } from '../../src/bench/report/index.js';
import { TestDaemon } from '../support/daemon.js';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));
/** The first run compiles the harness. */
const RUN_MS_MAX = 120_000;

let folder = '';
beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'bench-test-'));
});
afterAll(() => rm(folder, { recursive: true }));

function bench(...words: string[]) {
  return promisify(execFile)('npm', ['run', '--silent', 'bench', '--', ...words], { cwd: ROOT });
}

test('a suite prints a table and writes its figures as JSON', { timeout: RUN_MS_MAX }, async () => {
  const file = join(folder, 'ring.json');

  const { stdout } = await bench('ring', '--quick', '--json', file);

  const report = JSON.parse(await readFile(file, 'utf8')) as SuiteReport;
  expect(report).toMatchObject({
    suite: 'ring',
    at: expect.stringMatching(/^\d{4}-\d{2}-\d{2}T[\d:.]+Z$/),
    machine: { cpu: expect.any(String), cores: expect.any(Number), memoryBytes: expect.any(Number) },
    versions: { henge: expect.stringMatching(/^\d/), node: process.version },
  });
  expect(report.figures.length).toBeGreaterThan(0);
  for (const figure of report.figures) {
    expect(figure).toMatchObject({
      id: expect.stringMatching(/^ring\./),
      value: expect.any(Number),
      unit: expect.any(String),
      spread: expect.any(Number),
      rounds: expect.any(Number),
      command: `npm run bench -- ring --quick --json ${file}`,
    });
    expect(figure).toHaveProperty('against');
    expect(figure).toHaveProperty('ratio');
    expect(stdout).toContain(figure.id);
  }
});

test('the slot table meets its goals for evenness and movement', { timeout: RUN_MS_MAX }, async () => {
  const file = join(folder, 'goals.json');

  await bench('ring', '--quick', '--json', file);

  const { figures } = JSON.parse(await readFile(file, 'utf8')) as SuiteReport;
  const exact = figures.filter(({ id }) => ['ring.peakToMean', 'ring.joinMoves32', 'ring.joinMoves100'].includes(id));
  expect(exact.map(({ isHeld }) => isHeld)).toEqual([true, true, true]);
});

test('a part of a merged suite yields its own figures', { timeout: RUN_MS_MAX }, async () => {
  const [json, html] = [join(folder, 'loads.json'), join(folder, 'loads.html')];
  const fields = ['id', 'value', 'unit', 'against', 'ratio', 'spread', 'rounds', 'values', 'command', 'goal', 'isHeld'];

  await bench('loads', '--quick', '--json', json, '--html', html);

  const { suite, figures } = JSON.parse(await readFile(json, 'utf8')) as SuiteReport;
  expect([suite, figures.map((one) => [one.id, one.unit, one.against?.name, Object.keys(one)])]).toEqual([
    'loads',
    ['loads.hit.text', 'loads.hit.rows'].map((id) => [id, 'µs', 'get', fields]),
  ]);
  expect(await readFile(html, 'utf8')).toMatch(/Ratios and goals.*loads\.hit\.text/s);
});

test('the load generator speaks TLS', { timeout: RUN_MS_MAX }, async () => {
  const authority = new TestAuthority(folder);
  const { cert, key } = authority.issue('a');
  await using node = await TestDaemon.start(folder, ...authority.wordsFor({ cert, key }));
  const [host = '', port] = node.address.split(':');
  const target = { product: 'henge', host, port: Number(port) } as const;

  const filled = fill(target, 100, { 'tls-cert': cert, 'tls-key': key, 'tls-ca': authority.file });

  await expect(filled).resolves.toBeUndefined();
});

test('without a suite the suites are listed', { timeout: RUN_MS_MAX }, async () => {
  const { stdout } = await bench();
  for (const name of ['client', 'node', 'memory', 'ring', 'hits', 'http', 'failover', 'replication'])
    expect(stdout).toMatch(new RegExp(`^${name} `, 'm'));
});

test('an unknown suite is wrong usage', { timeout: RUN_MS_MAX }, async () => {
  await expect(bench('nonsense')).rejects.toMatchObject({ code: 2 });
});

describe('the compiled harness', () => {
  const main = compiledScript('main');
  beforeAll(() => bench(), RUN_MS_MAX);

  test.each([
    [['compare', '--html', 'no/such/report.html'], 'there is no folder no/such'],
    [['soak', '--minutes', 'ten'], '--minutes takes a number'],
    [['diff', 'one.json'], 'diff takes 2 arguments'],
    [['ring', '--minutes', '1'], 'ring does not take --minutes'],
  ])('refuses %j before it runs', async (words, problem) => {
    const running = promisify(execFile)(process.execPath, [main, ...words], { cwd: folder });
    await expect(running).rejects.toMatchObject({ code: 2, stderr: expect.stringContaining(problem) });
  });

  const missing = PEERS.filter((peer) => findProgram(peer) === undefined);
  const SPEED = ['single', 'replicated'];

  /** A tiny run mostly waits for servers to start, so two go at once. */
  async function compare(parts: readonly string[]) {
    const [json, html] = [join(folder, `${parts[0]}.json`), join(folder, `${parts[0]}.html`)];
    const words = [main, 'compare', '--tiny', '--workload=sessions', `--only=${parts}`, '--json', json, '--html', html];
    const printed = await promisify(execFile)(process.execPath, words);
    return { ...printed, report: await readReport(json), page: await readFile(html, 'utf8') };
  }

  test.concurrent('compares speed with the installed peers, and names the others', {
    timeout: 2 * RUN_MS_MAX,
  }, async () => {
    const { report, page, stdout, stderr } = await compare(SPEED);

    expect(report.skipped).toEqual(
      missing.map((name) => ({ name, reason: 'it is not installed', install: expect.stringContaining(name) })),
    );
    for (const shape of ['1x1', '3x2']) {
      const peers = PEERS.filter((peer) => !missing.includes(peer) && (shape === '1x1' || peer !== 'memcached'));
      for (const metric of ['rate', 'cpuPerCall', 'p50', 'p99']) {
        const rounds = Object.entries(
          report.cases.find(({ id }) => id === `sessions/${shape}/${metric}`)?.rounds ?? {},
        );
        const counts = rounds.map(([id, values]) => [id.split('/')[0], values.length]);
        // With a replica, each peer runs a second time with WAIT.
        const products = ['henge', ...peers.flatMap((peer) => (shape === '1x1' ? [peer] : [peer, peer]))];
        expect(counts).toEqual(products.map((product) => [product, 3]));
        expect(rounds.filter(([id]) => id.endsWith('/wait'))).toHaveLength(shape === '1x1' ? 0 : peers.length);
      }
    }
    expect(new Set(report.curves.map(({ kind }) => kind))).toEqual(new Set(['percentiles', 'load']));
    expect(report.notes?.join('\n')).not.toMatch(/NOT equal|dropped out/);
    expect(page).toContain('sessions, 2 copies');
    expect(stdout).toContain('sessions, 2 copies: calls per second');
    expect(stderr).toMatch(/^# 0:\d\d, about \d+:\d\d left: single$/m);
  });

  test.concurrent('gives cases for all other parts of a comparison', { timeout: 2 * RUN_MS_MAX }, async () => {
    const others = ALL_PARTS.filter(
      (part) => ![...SPEED, 'goodput', 'processor'].includes(part.name) && !APP_PARTS.includes(part),
    );
    const { report } = await compare(others.map(({ name }) => name));

    const ids = ['kill/failedReads', 'join/duration', 'join/p99', 'sessions/memory', 'connections/rate', 'http/rate'];
    if (!missing.includes('redis')) ids.push('forwarding/get');
    ids.push('silence/failedReads', 'silence/resume', 'silence/staleRows', 'join/p99ToControl', 'join-large/duration');
    ids.push('spread/set', 'spread/get');
    const obstacle = obstacleToShaping();
    if (obstacle === undefined) ids.push('slow/p99', 'slow/recovery', 'slow/readRecovery', 'slow/extraReads');
    else expect(report.notes).toContain(`A slow node was not measured: ${obstacle}.`);
    const slow = obstacle === undefined ? ['slow', 'slow'] : [];
    const cut = obstacleToNetwork() === undefined ? ['partition'] : [];
    ids.push(...cut.map((name) => `${name}/lostWrites`));
    expect(report.cases.map(({ id }) => id)).toEqual(expect.arrayContaining(ids));
    expect(report.curves.map(({ kind }) => kind)).toEqual(['hitRatio']);
    const events = ['kill', 'silence', ...cut, ...slow, 'join', 'join-large'];
    expect(report.timelines.map(({ event }) => event)).toEqual(events);
  });

  test('measures goodput and replica lag beside a Redis Cluster', { timeout: 2 * RUN_MS_MAX }, async ({ skip }) => {
    const obstacle = obstacleToShaping();
    skip(obstacle !== undefined, obstacle);

    const { report } = await compare(['goodput']);

    const peer = PEERS.filter((name) => name !== 'memcached' && !missing.includes(name)).slice(0, 1);
    const queues = ['long-queue', 'short-queue', 'long-queue/wait', 'short-queue/wait'];
    const sides = ['henge/3x2', ...peer.flatMap((name) => queues.map((queue) => `${name}/node-redis/3x2/${queue}`))];
    const ids = ['reads', 'writes', 'lag'].map((kind) => [0.5, 1, 2, 5].map((times) => `goodput/${kind}/${times}x`));
    expect(report.cases.map(({ id, rounds }) => [id, Object.keys(rounds)])).toEqual(
      ids.flat().map((id) => [id, sides]),
    );
    for (const steps of ids) {
      const cases = report.cases.filter(({ id }) => steps.includes(id));
      expect(sides.filter((side) => cases.some(({ rounds }) => rounds[side]?.some(Boolean)))).toEqual(sides);
    }
  });

  test('measures goodput on full processors', { timeout: 2 * RUN_MS_MAX }, async ({ skip }) => {
    const obstacle = obstacleToQuotas();
    skip(obstacle !== undefined, obstacle);

    const { report } = await compare(['processor']);

    const ids = ['reads', 'writes'].flatMap((kind) => [2, 5].map((times) => `processor/${kind}/${times}x`));
    expect(report.cases.map(({ id }) => id)).toEqual(ids);
    expect(report.cases.some(({ rounds }) => rounds['henge/3x2']?.some(Boolean))).toBe(true);
  });

  const CALLS = ['get', 'set', 'hit', 'miss', 'taggedHit', 'taggedMiss', 'list'];
  const WORKLOADS = {
    calls: [...CALLS, 'sessionRead', 'sessionRenewal', 'sessionWrite', 'limiter', 'keyv', 'lock'].map(
      (call) => `/${call}`,
    ),
    express: [''],
    next: [''],
  };

  const PACED_PARTS = ['app', 'app-calls'];

  test('measures the published cases of a deployed app', { timeout: 3 * RUN_MS_MAX }, async ({ skip }) => {
    const obstacle = obstacleToShaping();
    skip(obstacle !== undefined, obstacle);

    const { report } = await compare(PACED_PARTS);

    const ids = [...(TOPICS.app ?? []), ...(TOPICS.calls ?? [])];
    const cases = report.cases.filter(({ id }) => ids.includes(id));
    expect(cases.map(({ id }) => id).sort()).toEqual(ids.sort());
    for (const { metric, rounds, busy } of cases) {
      expect(Object.values(rounds).filter((all) => all.filter(Boolean).length !== 3)).toEqual([]);
      expect(Object.keys(busy ?? {})).toEqual(metric === 'rate' ? Object.keys(rounds) : []);
    }
  });

  test.for(APP_PARTS.flatMap(({ name }) => (PACED_PARTS.includes(name) ? [] : name)))(
    'measures %s on every side, under equal conditions',
    { timeout: 2 * RUN_MS_MAX },
    async (part, { skip }) => {
      const [app, isDeployed] = part.split('-') as [keyof typeof WORKLOADS, string?];
      const obstacle = isDeployed && obstacleToShaping();
      skip(Boolean(obstacle), obstacle);

      const { report } = await compare([part]);

      const peer = ['redis', 'valkey'].filter((name) => !missing.some((one) => one === name)).slice(0, 1);
      const formsOf = (workload: string): string[] => {
        if (!isDeployed) return ['node-redis/1x1/app'];
        if (/near/.test(workload)) return ['node-redis/1x2/app'];
        const clients = /keyv/.test(workload) ? ['node-redis'] : ['node-redis', 'ioredis-auto'];
        const waiting = /set|sessionWrite|limiter|lock/.test(workload) ? ['1x2/app/wait', '3x2/app/wait'] : [];
        const shapes = ['1x2/app', '3x2/app', ...waiting];
        return shapes.flatMap((shape) => clients.map((client) => `${client}/${shape}`));
      };
      const deployedOnly = { calls: ['/near'], express: ['/bursts', '/near'], next: [] };
      const workloads = [...WORKLOADS[app], ...(isDeployed ? deployedOnly[app] : [])];
      const metrics = ['rate', 'cpuPerCall', ...(isDeployed ? ['p50'] : [])];
      expect(report.cases.map(({ id }) => id)).toEqual(
        workloads.flatMap((workload) => metrics.map((metric) => `${part}${workload}/${metric}`)),
      );
      for (const { workload, rounds } of report.cases) {
        const peers = peer.flatMap((name) => formsOf(workload).map((form) => `${name}/${form}`));
        const sides = isDeployed ? ['henge/3x2/app', ...peers] : ['henge/1x1/app', ...peers, 'memory/app'];
        const counts = Object.entries(rounds).map(([id, all]) => [id, all.filter(Boolean).length]);
        expect(counts).toEqual(sides.map((side) => [side, 3]));
      }
      const visitors = app === 'calls' ? undefined : visitorCores(isDeployed ? 3 : 1).join();
      expect(report.settings[`Cores of the visitors in ${part}`]).toBe(visitors);
      const servers = report.contenders.filter(({ isBaseline }) => !isBaseline);
      for (const { settings } of servers) expect(settings['Copies in sync']).toBe(isDeployed ? '2' : '1');
      expect(report.notes?.join('\n')).not.toContain('NOT equal');
    },
  );

  test('leaves no process and no file after a Ctrl-C', { timeout: RUN_MS_MAX }, async ({ onTestFinished }) => {
    const temporary = await mkdtemp(join(folder, 'tmp-'));
    const words = [main, 'compare', '--offline', '--against=redis,henge', '--only=single'];
    const child = spawn(process.execPath, words, { env: { ...process.env, TMPDIR: temporary }, stdio: 'ignore' });
    onTestFinished(() => void child.kill());
    const ended = once(child, 'exit');
    const started = () => descendants(child.pid ?? 0);
    await expect.poll(() => started().map(commandOf).join(), { timeout: 60_000 }).toContain('load-process');
    const pids = started();

    child.kill('SIGINT');

    expect(await ended).toEqual([130, null]);
    await expect.poll(() => pids.map(commandOf).join(''), { timeout: 20_000 }).toBe('');
    expect(await readdir(temporary)).toEqual([]);
  });
});

/** Empty for a process that has ended. */
function commandOf(pid: number): string {
  try {
    return readFileSync(`/proc/${pid}/cmdline`, 'utf8');
  } catch {
    return '';
  }
}
