/**
 * The tiers of tests, and their named parts. `main` and `release` together run every test; `unit` is a selection of the
 * first, and `core` of the second. A part is a run of vitest or some scripts.
 *
 * @typedef {object} Part
 * @property {string[]} [files] the files for vitest
 * @property {boolean} [isSlow] runs their slow tests, and not the others
 * @property {boolean} [isNewest] runs their quick tests too, and all with npm's newest frameworks (newest.mjs)
 * @property {string} [title] runs only the tests with this in their full title
 * @property {string[][]} [scripts] scripts that end with a line `N passed, N failed`, and pass however slowly they run
 * @property {string[]} [programs] what scripts/programs.mjs installs beforehand
 * @property {'last'} [releases] builds the release of test/releases.json beforehand
 */
import { spawnSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { fileURLToPath } from 'node:url';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));
const read = (path) => readFileSync(join(ROOT, path), 'utf8');
const having = (pattern) => (path) => pattern.test(read(path));

const FILES = ['test/unit', 'test/simulation', 'test/integration']
  .flatMap((folder) => readdirSync(join(ROOT, folder), { recursive: true }).map((path) => `${folder}/${path}`))
  .filter((path) => path.endsWith('.test.ts'));
/** Loading a file costs half a second, so a part gets only those that may have one of its tests. */
const QUICK_FILES = FILES.filter((path) => !having(/@module-tag slow\b/)(path) || having(/'smoke'/)(path));
const SLOW_FILES = FILES.filter(having(/@module-tag slow\b|'slow'|describeBuilds/));
const usesRelease = having(/\bRELEASES\b/);

/** A slow file belongs to the first topic that fits its name. The last one takes the rest, so no file is left out. */
const TOPICS = {
  // A part of its own, since its nine nodes and their clients need the machine.
  'open-loads': { names: /^release-loads/ },
  containers: { names: /^container-engine/, programs: ['engines'] },
  kubelet: { names: /^chart-kubelet/, programs: ['engines'] },
  compatibility: { names: /release|migration|^(stored-|public-surface)/ },
  packages: {
    names: /^(install|packages|image|dev-container|native-build|demo|three-machines|init|systemd)/,
    programs: ['image'],
  },
  platforms: { names: /^(arm64|kernel-headers|runtimes|text|processor)/, programs: ['runtimes'] },
  frameworks: { names: /^(adapter|next|session|example|fake-timers)/, programs: ['frameworks'] },
  redis: { names: /redis|^import/, programs: ['frameworks', 'php', 'django'] },
  registries: { names: /kubernetes|etcd|^(helm|registry)/ },
  regions: { names: /^(region|shared-patterns)/ },
  suites: { names: /^bench-suites/ },
  benchmarks: { names: /^(bench|curve)/ },
  chaos: { names: /^chaos/ },
  daemon: { names: /^(daemon|http|tls|users|dashboard|cli\b|views|usage|explain|request|exit)|certificate/ },
  cluster: { names: /./ },
};

/** The tests of the adapters, and of the manual's snippets for them. */
const OF_ADAPTERS = /^(adapter|integrations|next|session|rate-limit|throttler|opentel|example-(ex|ne))/;
const OF_OLD_VERSIONS = /-(releases|versions)\./;

/** The store and replication, which compile as one program. The daemons' tests cover the layers above them. */
const QUICK_NATIVE = [
  ...['arena', 'assertions', 'handover', 'key_order', 'late_delete', 'lease', 'lock', 'queue_meter', 'quota'],
  ...['recent_writes', 'reclaim', 'replication', 'replication_repair', 'replication_roles', 'store', 'walk'],
];
/** The code that manages memory by hand, and the code that reads what others send. */
const STORE_AND_PARSERS = [
  ...['arena', 'death', 'key_order', 'kill', 'pressure', 'store', 'walk'],
  ...['fuzz', 'fuzz_peers', 'fuzz_redis', 'fuzz_scripts', 'golden', 'wire'],
];

const native = (sanitizer, names = []) => ['scripts/native.mjs', 'test', '--sanitizer', sanitizer, ...names];
const simulations = (...lines) => ({
  scripts: lines.map((line) => ['scripts/simulate.mjs', ...line.split(' ')]),
});

/** @type {Record<string, Record<string, Part>>} */
export const TIERS = {
  unit: { typescript: { files: QUICK_FILES.filter((path) => !path.startsWith('test/integration/')) } },
  main: {
    typescript: { files: QUICK_FILES, programs: ['servers', 'django'] },
    native: { scripts: [native('none', QUICK_NATIVE)] },
    // These seeds follow those of the release tests.
    seeds: simulations(
      '--start 431 --seeds 10',
      '--regions --start 69 --seeds 2',
      '--restarts --seeds 24',
      '--overload --seeds 8',
      '--loads --seeds 6',
      '--collections --seeds 7',
      '--order --start 12 --seeds 7',
      '--busy --order --seeds 3',
    ),
  },
  core: {
    'last-release': {
      files: SLOW_FILES.filter(usesRelease),
      isSlow: true,
      title: JSON.parse(read('test/releases.json'))[0].commit,
      programs: ['servers'],
      releases: 'last',
    },
    'stored-data': {
      files: SLOW_FILES.filter((path) => /^stored-|migration/.test(basename(path))),
      isSlow: true,
      programs: ['servers'],
    },
    surface: { files: ['test/integration/public-surface.test.ts'], isSlow: true, programs: ['servers'] },
    demonstration: { files: ['test/integration/demo.test.ts'], isSlow: true },
    sanitizers: { scripts: [native('address', STORE_AND_PARSERS)] },
    'pinned-seeds': simulations('--scenes found:', '--mutants'),
    'fresh-seeds': simulations(fresh(30), `--regions ${fresh(3)}`, `--restarts ${fresh(20)}`),
  },
  release: {
    ...Object.fromEntries(Object.keys(TOPICS).map((topic) => [topic, partOf(topic)])),
    newest: {
      files: FILES.filter((path) => OF_ADAPTERS.test(basename(path)) && !OF_OLD_VERSIONS.test(path)),
      isSlow: true,
      isNewest: true,
      // Leaves out the old frameworks and adapters, and the comparison of the manual with the lock file.
      title: '^(?!.*(its oldest version|with the set (?!newest)|with the adapter of|is named in the manual))',
      programs: ['servers', 'frameworks'],
    },
    sanitizers: { scripts: [native('address'), native('thread')] },
    scenes: simulations('--scenes'),
    'planted-bugs': simulations('--mutants'),
    // The restarts: every sequence of three nodes with every set of lost arenas, and some of four.
    seeds: simulations(
      '--seeds 430',
      '--regions --seeds 68',
      '--restarts --start 841 --seeds 200',
      '--loads --start 7 --seeds 60',
      '--collections --start 8 --seeds 70',
      '--busy --start 1000 --seeds 40',
      '--busy --order --start 4 --seeds 20',
      '--busy --overload --seeds 8',
    ),
  },
};

/** @returns {Part} */
function partOf(topic) {
  const topicOf = (path) => Object.keys(TOPICS).find((name) => TOPICS[name].names.test(basename(path)));
  const files = SLOW_FILES.filter((path) => topicOf(path) === topic);
  const programs = ['servers', ...(TOPICS[topic].programs ?? [])];
  return { files, isSlow: true, programs, releases: files.some(usesRelease) ? 'last' : undefined };
}

/**
 * Each commit has seeds of its own, and always the same ones, so a second run does not make a failure go away.
 * @param {number} seeds
 */
function fresh(seeds) {
  const { status, stdout } = spawnSync('git', ['rev-parse', 'HEAD'], { cwd: ROOT, encoding: 'utf8' });
  return status === 0
    ? `--start ${Number.parseInt(`1${stdout.slice(0, 7)}`, 16)} --seeds ${seeds}`
    : `--fresh ${seeds}`;
}
