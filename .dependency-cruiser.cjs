/**
 * Who may import whom. The folders of src/ are layers: imports go downward only, never sideways, never in a circle, and
 * through a folder's public face. rig/, bench/ and test/ stand above all layers and may look inside.
 */
const SHIPPED = Object.keys(require('./dependencies/shipped/package.json').dependencies);

/** From the ground up; folders of one layer do not know each other. */
const LAYERS = [
  ['protocol', 'ring', 'charts'],
  ['store'],
  ['cluster'],
  ['system'],
  ['client'],
  ['regions', 'next-journal', 'formats'],
  ['status', 'usage', 'dev-node'],
  ['daemon'],
  ['bench'],
  ['cli'],
];

/** The folders of src/client, from the ground up. Its own files, such as henge.ts, stand between the last two. */
const CLIENT_FOLDERS = [
  ...['base', 'codec', 'calls', 'connection', 'routing', 'order', 'requests'],
  ...['compression', 'hot-keys', 'near', 'tags', 'large', 'reading', 'writing', 'loading', 'scan', 'watch', 'locks'],
  ...['channels', 'explain'],
  ...['keyspace', 'telemetry', 'testing'],
];

/** These see the client's core only through requests/cluster.ts. */
const CLIENT_FEATURES = ['locks', 'watch', 'near', 'large', 'tags', 'scan', 'explain', 'reading', 'loading'];
const CLIENT_CORE = ['calls', 'connection', 'routing', 'order', 'requests', 'writing', 'channels'];

/** The folders of src/daemon, like LAYERS. Only the last two put the parts together, one for each kind of process. */
const DAEMON_LAYERS = [
  ['log'],
  ['config'],
  ['auth'],
  ['registry', 'ipc'],
  ['arena', 'membership', 'regions', 'telemetry', 'http'],
  ['primary', 'worker'],
];

/** The files of a folder that other folders may import. */
const FACES = {
  ring: 'index\\.ts',
  daemon: 'index\\.ts',
};

/** The parts of the rig that need test packages. */
const RIG_WITH_PACKAGES = '^rig/(import/|certificates\\.ts$)';

const downwardOnly = LAYERS.flatMap((folders, layer) =>
  folders.map((folder) => {
    const below = LAYERS.slice(0, layer).flat();
    return {
      name: `${folder}-imports-downward-only`,
      comment: `src/${folder} may import ${below.length > 0 ? below.join(', ') : 'no other folder'}.`,
      severity: 'error',
      from: { path: `^src/${folder}/` },
      to: { path: '^src/', pathNot: `^src/(${[folder, ...below].join('|')})/` },
    };
  }),
);

const clientInOrder = CLIENT_FOLDERS.slice(0, -1).map((folder, at) => ({
  name: `client-${folder}-imports-downward-only`,
  comment: `src/client/${folder} may import only the folders that CLIENT_FOLDERS lists before it.`,
  severity: 'error',
  from: { path: `^src/client/${folder}/` },
  to: { path: '^src/client/', pathNot: `^src/client/(${CLIENT_FOLDERS.slice(0, at + 1).join('|')})/` },
}));

const daemonInLayers = DAEMON_LAYERS.flatMap((folders, layer) =>
  folders.map((folder) => ({
    name: `daemon-${folder}-imports-downward-only`,
    comment: `src/daemon/${folder} may import only the folders of lower DAEMON_LAYERS, types included.`,
    severity: 'error',
    from: { path: `^src/daemon/${folder}/` },
    to: {
      path: '^src/daemon/',
      pathNot: `^src/daemon/(${[folder, ...DAEMON_LAYERS.slice(0, layer).flat()].join('|')})/`,
    },
  })),
);

const publicFaces = Object.entries(FACES).map(([folder, face]) => ({
  name: `${folder}-by-its-face`,
  comment: `Other folders import src/${folder} by its public face only.`,
  severity: 'error',
  from: { path: '^src/', pathNot: `^src/${folder}/` },
  to: { path: `^src/${folder}/`, pathNot: `^src/${folder}/(${face})$` },
}));

module.exports = {
  forbidden: [
    ...downwardOnly,
    ...clientInOrder,
    ...daemonInLayers,
    ...publicFaces,
    {
      name: 'daemon-folders-are-listed',
      comment: 'A folder of src/daemon needs its place in DAEMON_LAYERS.',
      severity: 'error',
      from: {},
      to: { path: '^src/daemon/[^/]+/', pathNot: `^src/daemon/(${DAEMON_LAYERS.flat().join('|')})/` },
    },
    {
      name: 'client-folders-are-listed',
      comment: 'A folder of src/client needs its place in CLIENT_FOLDERS. Nothing there imports the client for tests.',
      severity: 'error',
      from: { path: '^src/client/', pathNot: '^src/client/testing/' },
      to: { path: '^src/client/[^/]+/', pathNot: `^src/client/(${CLIENT_FOLDERS.slice(0, -1).join('|')})/` },
    },
    {
      name: 'client-features-by-the-cluster',
      comment: 'A feature of the client imports nothing of the core but requests/cluster.ts, types included.',
      severity: 'error',
      from: { path: `^src/client/(${CLIENT_FEATURES.join('|')})/` },
      to: { path: `^src/client/(${CLIENT_CORE.join('|')})/`, pathNot: '^src/client/requests/cluster\\.ts$' },
    },
    {
      name: 'adapters-by-the-public-api',
      comment: "An adapter uses what an app can: the client's public API and Node's own modules, and no package.",
      severity: 'error',
      from: { path: '^src/adapters/' },
      // The four single files and shapes.ts know nothing of the client. client/environment.ts makes its public options.
      // write-marks.ts names the options that keep sessions and markers safe when a write fails or meets an old node.
      to: {
        pathNot: [
          '^src/client/environment\\.ts$',
          '^src/client/base/(write-marks|shapes)\\.ts$',
          '^src/(adapters/|next-journal/|index\\.ts$|(client/base/(linked-map|real-time)|protocol/(backoff|failure))\\.ts$)',
        ],
        dependencyTypesNot: ['core'],
      },
    },
    {
      name: 'no-circles',
      severity: 'error',
      from: {},
      to: { circular: true },
    },
    {
      name: 'source-stands-alone',
      comment: 'What is shipped does not import tests, benchmarks or scripts.',
      severity: 'error',
      from: { path: '^src/' },
      to: { path: '^(test|rig|bench|scripts)/' },
    },
    {
      name: 'rig-below-its-users',
      comment: 'The rig imports no test, benchmark or script.',
      severity: 'error',
      from: { path: '^rig/' },
      to: { pathNot: '^(rig|src|node_modules)/', dependencyTypesNot: ['core'] },
    },
    {
      name: 'rig-without-packages',
      comment: 'The demonstration uses the rig, and runs without test packages.',
      severity: 'error',
      from: { path: '^rig/', pathNot: RIG_WITH_PACKAGES },
      to: { path: ['^node_modules/', RIG_WITH_PACKAGES] },
    },
    {
      name: 'demo-without-test-packages',
      severity: 'error',
      from: { path: '^demo/' },
      to: { path: ['^(bench|test)/', RIG_WITH_PACKAGES] },
    },
    {
      name: 'bench-without-tests',
      comment: 'What benchmarks share with tests belongs in rig/.',
      severity: 'error',
      from: { path: '^bench/' },
      to: { path: '^test/' },
    },
    {
      name: 'tests-without-bench',
      comment: 'Only the tests of the benchmarks import them. What others need belongs in rig/.',
      severity: 'error',
      from: { path: '^test/', pathNot: '^test/(unit/bench/|integration/bench)[^/]*\\.test\\.ts$' },
      to: { path: '^bench/' },
    },
    {
      name: 'client-without-native-code',
      comment: 'The client runs where nothing was compiled.',
      severity: 'error',
      from: { path: '^src/(client/|index\\.ts)' },
      to: { path: '^src/(store|daemon)/' },
    },
    {
      name: 'cluster-without-the-world',
      comment: 'Time, sockets, files and processes are passed in: the same code runs under a simulator.',
      severity: 'error',
      from: { path: '^src/cluster/' },
      to: {
        path: '^(node:)?(net|tls|dgram|http|https|http2|fs|fs/promises|child_process|cluster|timers|timers/promises)$',
      },
    },
    {
      name: 'hashring-behind-points',
      comment: "hashring's traps are known in one place.",
      severity: 'error',
      from: { path: '^src/', pathNot: '^src/ring/points\\.ts$' },
      to: { path: 'node_modules/(@types/)?hashring/' },
    },
    {
      name: 'only-declared-packages',
      comment: 'What is shipped imports only the packages of dependencies/shipped: a build installs no others.',
      severity: 'error',
      from: { path: '^src/' },
      to: {
        path: '^node_modules/',
        pathNot: `^node_modules/(${SHIPPED.join('|')})/`,
        dependencyTypesNot: ['type-only'],
      },
    },
    {
      name: 'resolvable',
      severity: 'error',
      // The first runs where the client is installed, and the others import what they have just compiled.
      from: { pathNot: '^(test/support/packaged-client|scripts/(start|simulate))\\.mjs$' },
      to: { couldNotResolve: true },
    },
  ],
  options: {
    tsConfig: { fileName: 'tsconfig.json' },
    tsPreCompilationDeps: true,
    doNotFollow: { path: 'node_modules' },
    enhancedResolveOptions: { exportsFields: ['exports'], conditionNames: ['import', 'require', 'node', 'default'] },
    exclude: { path: '^(dist|native)/' },
  },
};
