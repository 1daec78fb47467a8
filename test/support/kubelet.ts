/**
 * Does a kubelet's part for a pod of the Helm chart: mounts its volumes and its service account, fills in its
 * variables, and runs its command and its hook as processes of this machine. Pods share the machine's network and
 * files, so each gets free ports in place of its own, and a folder in place of `/`.
 */
import { execFile } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { Daemon } from '../../rig/daemon.js';
import { MAIN } from '../../rig/paths.js';
import { freePort } from '../../rig/ports.js';
import { type Namespace, type Pod, podOf } from './chart.js';

export interface Placement {
  readonly name: string;
  readonly ip: string;
  /** Keeps the volumes that are no Secrets for the next pod of this name. */
  readonly folder: string;
}

export class RunningPod extends Daemon {
  private constructor(
    private readonly spec: ReturnType<typeof podOf>,
    readonly variables: Readonly<Record<string, string>>,
    /** Brings the files of its volumes up to date, as a kubelet does from time to time. */
    readonly syncVolumes: () => void,
  ) {
    super();
    this.spawn(spec.command, variables);
  }

  /** Starts a pod of a StatefulSet, by default from its current template. Does not wait until it is ready. */
  static async launch(namespace: Namespace, { name, ip, folder }: Placement, pod?: Pod): Promise<RunningPod> {
    const spec = podOf(pod ? { spec: { template: { spec: pod } } } : namespace.statefulSet(name.replace(/-\d+$/, '')));
    const root = join(folder, name);
    mount(namespace, spec, root);
    const ports = new Map<string, number>();
    for (const { containerPort } of spec.ports) ports.set(`:${containerPort}`, await freePort());
    const fields: Record<string, string> = { 'metadata.name': name, 'status.podIP': ip, 'spec.nodeName': `of-${name}` };
    const variables: Record<string, string> = {
      PATH: `${root}/bin:${dirname(process.execPath)}:${process.env.PATH}`,
      HOME: root,
      XDG_RUNTIME_DIR: root,
      KUBERNETES_SERVICE_HOST: '127.0.0.1',
      KUBERNETES_SERVICE_PORT: String(namespace.kubernetes.port),
      HENGE_KUBERNETES_ACCOUNT: `${root}/account`,
      HENGE_SEEDS: `127.0.0.1:${ports.get(':7411')}`,
    };
    for (const { name, value = '', valueFrom } of spec.env) {
      const isMounted = spec.volumeMounts.some(({ mountPath }) => value.startsWith(`${mountPath}/`));
      const text = value
        .replace(/:\d+$/, (port) => (ports.has(port) ? `:${ports.get(port)}` : port))
        .replace(/\$\((\w+)\)/g, (reference, earlier: string) => variables[earlier] ?? reference);
      variables[name] = valueFrom ? (fields[valueFrom.fieldRef.fieldPath] ?? '') : `${isMounted ? root : ''}${text}`;
    }
    return new RunningPod(spec, variables, () => mount(namespace, spec, root));
  }

  get httpPort(): number {
    return Number(this.variables.HENGE_HTTP?.split(':').at(-1));
  }

  /** The readiness probe. */
  async isReady(): Promise<boolean> {
    const response = await fetch(`http://127.0.0.1:${this.httpPort}/readyz`, { method: 'HEAD' }).catch(() => undefined);
    return response?.ok === true;
  }

  /** Like `kubectl exec`. Resolves to the command's output. @throws unless it succeeds */
  async exec(program: string, ...words: readonly string[]): Promise<string> {
    const { stdout, stderr } = await promisify(execFile)(program, words, { env: this.variables });
    return stdout + stderr;
  }

  /** Runs the preStop hook, and then ends the node gracefully. Resolves to the hook's output. */
  override async stop(): Promise<string> {
    const output = await this.exec(...this.spec.lifecycle.preStop.exec.command);
    this.signal('SIGTERM');
    await this.ended;
    return output;
  }
}

function mount(namespace: Namespace, spec: ReturnType<typeof podOf>, root: string): void {
  const write = (path: string, files: Record<string, string>, mode = 0o640): void => {
    mkdirSync(join(root, path), { recursive: true });
    for (const [file, content] of Object.entries(files)) writeFileSync(join(root, path, file), content, { mode });
  };
  const secrets = namespace.secrets();
  for (const { name, mountPath } of spec.volumeMounts) {
    const { secret, configMap } = spec.volumes.find((volume) => volume.name === name) ?? {};
    const found =
      configMap && namespace.kubectl('get', 'configmap', configMap.name, '--output=json', '--ignore-not-found');
    write(mountPath, found ? JSON.parse(found).data : (secrets[secret?.secretName ?? ''] ?? {}));
  }
  const token = namespace.kubectl('create', 'token', spec.serviceAccountName).trim();
  write('account', { token, namespace: namespace.name, 'ca.crt': namespace.kubernetes.identity.cert });
  write('bin', { henge: `#!/bin/sh\nexec node '${MAIN}' "$@"\n` }, 0o755);
}
