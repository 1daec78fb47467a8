/**
 * The API server of Kubernetes for tests, with an etcd of its own. It checks and stores objects like that of a real
 * cluster, but nothing acts on them unless a test starts the controllers.
 */
import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { generateKeyPairSync } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { request } from 'node:https';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { parseAllDocuments } from 'yaml';
import { Etcd } from '../../rig/etcd.js';
import { scratch } from '../../rig/folders.js';
import { ROOT } from '../../rig/paths.js';
import { freePort } from '../../rig/ports.js';
import { isEtcdInstalled } from './etcd.js';

const PROGRAMS = join(ROOT, 'node_modules/.cache/kubernetes/bin');
/** The server needs some seconds, and much longer on a busy machine. */
export const START_MS_MAX = 120_000;
const TOKEN = 'administrator';

export const hasKubernetes = isEtcdInstalled && existsSync(join(PROGRAMS, 'kube-apiserver'));
if (!hasKubernetes && process.env.CI === 'true') throw new Error(`CI needs ${PROGRAMS}: npm test installs it`);
if (!hasKubernetes)
  console.warn(
    "skipped: the tests with Kubernetes' API server, because npm test installs its programs with micromamba only",
  );

/** Runs `helm` or `kubectl`, and returns what it prints. @throws with its complaint */
export function run(
  program: 'helm' | 'kubectl',
  words: readonly string[],
  environment: NodeJS.ProcessEnv = {},
): string {
  const env = { ...process.env, ...environment };
  const { status, stdout, stderr } = spawnSync(join(PROGRAMS, program), words, { cwd: ROOT, env, encoding: 'utf8' });
  if (status !== 0) throw new Error(`${program} ${words.join(' ')}: ${stdout}${stderr}`);
  return stdout;
}

export interface Rule {
  readonly apiGroups: readonly string[];
  readonly resources: readonly string[];
  readonly verbs: readonly string[];
}

/** The rights that the chart gives its pods. */
export function chartRules(): readonly Rule[] {
  const values = '--set=settings.registry=kubernetes,identity=henge-identity';
  const documents = parseAllDocuments(run('helm', ['template', 'henge', 'deploy/helm/henge', values]));
  return documents.map((document) => document.toJS()).find((object) => object?.kind === 'Role').rules;
}

/** The variables with which a process outside a pod uses a service account. */
export type AccountVariables = Readonly<
  Record<'KUBERNETES_SERVICE_HOST' | 'KUBERNETES_SERVICE_PORT' | 'HENGE_KUBERNETES_ACCOUNT', string>
>;

export class TestKubernetes implements AsyncDisposable {
  readonly #folder = scratch();
  readonly #kubeconfig = join(this.#folder.path, 'kubeconfig');
  readonly #kill = () => this.#server.kill('SIGKILL');
  readonly #words: readonly string[];
  #server: ChildProcess;
  #killControllers = (): void => {};

  private constructor(
    readonly etcd: Etcd,
    readonly port: number,
  ) {
    const file = (name: string, content: string): string => {
      writeFileSync(join(this.#folder.path, name), content);
      return join(this.#folder.path, name);
    };
    // The server signs the tokens of service accounts with this key.
    const { privateKey, publicKey } = generateKeyPairSync('rsa', {
      modulusLength: 2_048,
      privateKeyEncoding: { type: 'pkcs8', format: 'pem' },
      publicKeyEncoding: { type: 'spki', format: 'pem' },
    });
    const options = {
      'etcd-servers': etcd.url,
      'bind-address': '127.0.0.1',
      'secure-port': port,
      'cert-dir': this.#folder.path,
      'token-auth-file': file('tokens', `${TOKEN},admin,admin,system:masters\n`),
      'authorization-mode': 'RBAC',
      'service-cluster-ip-range': '10.96.0.0/16',
      'service-account-issuer': 'https://kubernetes.default.svc',
      'service-account-signing-key-file': file('private.pem', privateKey),
      'service-account-key-file': file('public.pem', publicKey),
      'endpoint-reconciler-type': 'none',
    };
    file(
      'kubeconfig',
      JSON.stringify({
        clusters: [
          { name: 'test', cluster: { server: `https://127.0.0.1:${port}`, 'insecure-skip-tls-verify': true } },
        ],
        users: [{ name: 'test', user: { token: TOKEN } }],
        contexts: [{ name: 'test', context: { cluster: 'test', user: 'test' } }],
        'current-context': 'test',
      }),
    );
    this.#words = Object.entries(options).map(([name, value]) => `--${name}=${value}`);
    this.#server = this.#spawn();
    process.once('exit', this.#kill);
  }

  /** Resolves when the server responds. Each `resourceVersion` is above `revision`. */
  static async start(revision?: bigint): Promise<TestKubernetes> {
    const etcd = await Etcd.start();
    if (revision !== undefined) await etcd.raiseRevision(revision);
    const kubernetes = new TestKubernetes(etcd, await freePort());
    await kubernetes.#untilReady();
    return kubernetes;
  }

  /** Starts the controllers that make and delete the pods of a StatefulSet. pod-runner.ts runs those pods. */
  startControllers(): void {
    const controllers = '--controllers=statefulset,disruption,serviceaccount,garbagecollector,namespace';
    const words = [controllers, `--kubeconfig=${this.#kubeconfig}`, '--leader-elect=false', '--secure-port=0'];
    const manager = spawn(join(PROGRAMS, 'kube-controller-manager'), words, { stdio: 'ignore' });
    this.#killControllers = () => void manager.kill('SIGKILL');
    process.once('exit', this.#killControllers);
  }

  /** Kills the server, and starts it again after `meanwhile`. */
  async restart(meanwhile: () => Promise<unknown>): Promise<void> {
    this.#kill();
    await once(this.#server, 'exit');
    await meanwhile().finally(() => {
      this.#server = this.#spawn();
      return this.#untilReady();
    });
  }

  /** Stops the server's process during `meanwhile`: its connections stay open, and requests wait. */
  async freeze(meanwhile: () => Promise<unknown>): Promise<void> {
    this.#server.kill('SIGSTOP');
    await meanwhile().finally(() => this.#server.kill('SIGCONT'));
  }

  /** The server's certificate, followed by its authority's, and its key. */
  get identity(): { readonly cert: string; readonly key: string } {
    const read = (name: string) => readFileSync(join(this.#folder.path, name), 'utf8');
    return { cert: read('apiserver.crt'), key: read('apiserver.key') };
  }

  /** A request as the administrator. Resolves to the response's body. @throws unless it succeeds */
  async request(method: string, path: string, body?: object): Promise<string> {
    const type = method === 'PATCH' ? 'application/merge-patch+json' : 'application/json';
    const headers = { authorization: `Bearer ${TOKEN}`, 'content-type': type };
    const sent = request({ host: '127.0.0.1', port: this.port, method, path, headers, ca: this.identity.cert });
    const [response] = await once(sent.end(body && JSON.stringify(body)), 'response');
    const told = await text(response);
    if (response.statusCode >= 300) throw new Error(`${method} ${path}: ${told}`);
    return told;
  }

  /** Makes a namespace with the service account `henge`, which has only these rights, and a pod's files for it. */
  async account(namespace: string, rules: readonly Rule[]): Promise<AccountVariables> {
    const metadata = { name: 'henge' };
    const rbac = `/apis/rbac.authorization.k8s.io/v1/namespaces/${namespace}`;
    const subjects = [{ kind: 'ServiceAccount', name: 'henge', namespace }];
    await this.request('POST', '/api/v1/namespaces', { metadata: { name: namespace } });
    await this.request('POST', `${rbac}/roles`, { metadata, rules });
    await this.request('POST', `${rbac}/rolebindings`, { metadata, subjects, roleRef: { kind: 'Role', ...metadata } });
    await this.request('POST', `/api/v1/namespaces/${namespace}/serviceaccounts`, { metadata });
    const folder = join(this.#folder.path, `account-${namespace}`);
    mkdirSync(folder);
    writeFileSync(join(folder, 'namespace'), namespace);
    writeFileSync(join(folder, 'ca.crt'), this.identity.cert);
    writeFileSync(join(folder, 'token'), await this.token(namespace));
    const port = String(this.port);
    return { KUBERNETES_SERVICE_HOST: '127.0.0.1', KUBERNETES_SERVICE_PORT: port, HENGE_KUBERNETES_ACCOUNT: folder };
  }

  /** A new token of the service account that account() made. */
  async token(namespace: string): Promise<string> {
    const path = `/api/v1/namespaces/${namespace}/serviceaccounts/henge/token`;
    return JSON.parse(await this.request('POST', path, { spec: {} })).status.token;
  }

  #spawn(): ChildProcess {
    return spawn(join(PROGRAMS, 'kube-apiserver'), this.#words, { stdio: 'ignore' });
  }

  async #untilReady(): Promise<void> {
    const untilMs = performance.now() + START_MS_MAX;
    while ((await this.request('GET', '/readyz').catch(String)) !== 'ok') {
      if (performance.now() > untilMs) throw new Error('the API server of Kubernetes does not start');
      await new Promise((resolve) => setTimeout(resolve, 200));
    }
  }

  run(program: 'helm' | 'kubectl', ...words: readonly string[]): string {
    return run(program, words, { KUBECONFIG: this.#kubeconfig });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#kill();
    this.#killControllers();
    process.off('exit', this.#kill).off('exit', this.#killControllers);
    await this.etcd[Symbol.asyncDispose]();
    this.#folder[Symbol.dispose]();
  }
}
