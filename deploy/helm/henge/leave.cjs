// Runs before a pod stops. If the StatefulSet has fewer replicas now, this pod will not return, so its node
// first hands all data over. Otherwise this does nothing, and the node keeps its place while it restarts.
const { spawnSync } = require('node:child_process');
const { createHmac } = require('node:crypto');
const { readFileSync } = require('node:fs');
const { get } = require('node:https');
const { setTimeout: sleep } = require('node:timers/promises');

// An API server that hangs must not hold a restart up for the whole grace period.
const API_MS_MAX = 30_000;
// The command ends when one of its requests fails, which may happen in a drain of hours. The drain itself goes on.
const ATTEMPTS_MAX = 30;
const PAUSE_MS = 2_000;

const node = process.env.HENGE_NAME;
const [, statefulSet, ordinal] = /^(.+)-(\d+)$/.exec(node);
const { KUBERNETES_SERVICE_HOST: host, KUBERNETES_SERVICE_PORT: port } = process.env;
const account = process.env.HENGE_KUBERNETES_ACCOUNT || '/var/run/secrets/kubernetes.io/serviceaccount';
const read = (file) => readFileSync(`${account}/${file}`, 'utf8');
const [namespace, token, ca] = ['namespace', 'token', 'ca.crt'].map(read);
const path = `/apis/apps/v1/namespaces/${namespace}/statefulsets/${statefulSet}/scale`;
const headers = { authorization: `Bearer ${token}` };

get({ host, port, path, ca, headers, signal: AbortSignal.timeout(API_MS_MAX) }, async (response) => {
  const { spec } = JSON.parse(Buffer.concat(await response.toArray()).toString());
  // A deleted StatefulSet has no `spec`. With no replicas nobody would be left to take the data.
  if (spec?.replicas > 0 && Number(ordinal) >= spec.replicas) await drain();
});

// The pod's grace period is the only limit of the waiting.
async function drain() {
  for (let attempts = 0; attempts < ATTEMPTS_MAX; attempts++) {
    const options = { stdio: 'inherit', env: { ...process.env, ...login(attempts) } };
    if (spawnSync('henge', ['drain', node, '--wait', '365d'], options).status === 0) return;
    await sleep(PAUSE_MS);
  }
  throw new Error(`${node} stops before it has handed all data over`);
}

// With users, a drain needs the role admin. The nodes' own user has it; its password follows from their secret.
// While the secret is being replaced, the file has several, and the node may have started with any of them.
function login(attempts) {
  if (!process.env.HENGE_USERS) return {};
  const secrets = readFileSync(process.env.HENGE_SECRET_FILE, 'utf8').split('\nprevious-secret:');
  const secret = secrets[attempts % secrets.length].trim();
  return { HENGE_USER: '.node', HENGE_PASSWORD: createHmac('sha256', secret).update('henge own client').digest('hex') };
}
