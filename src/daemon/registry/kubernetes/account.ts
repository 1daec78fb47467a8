/**
 * Where the API server of Kubernetes is, and the service account that a node shows it. Kubernetes gives both to every
 * pod: the address in two variables, and token, certificate authority and namespace as files. It replaces the files
 * while the pod runs, so they are read again from time to time.
 */
import { join } from 'node:path';
import { monotonicMs } from '../../../system/clock.js';
import { readWatched } from '../../../system/text-files.js';
import { ConfigError } from '../../config/config.js';

const FOLDER_DEFAULT = '/var/run/secrets/kubernetes.io/serviceaccount';
/** A token lasts at least ten minutes, and is replaced when a fifth of that is left. */
const READ_AGAIN_MS = 60_000;
/** The limit of a Secret or a ConfigMap, from which the files come. */
const FILE_BYTES_MAX = 2 ** 20;

export interface Credentials {
  readonly token: string;
  readonly ca: string;
}

export class ServiceAccount {
  /** An IPv6 address has no brackets. */
  readonly host: string;
  readonly port: number;
  readonly namespace: string;
  readonly folder: string;
  #credentials: Credentials;
  #readAtMs = monotonicMs();

  /** @throws ConfigError outside a pod, or in one without a service account */
  constructor(
    private readonly location: string,
    environment: NodeJS.ProcessEnv,
  ) {
    const { KUBERNETES_SERVICE_HOST: host, KUBERNETES_SERVICE_PORT: port } = environment;
    if (!host || !port) {
      throw new ConfigError(
        `registry ${location}: KUBERNETES_SERVICE_HOST and KUBERNETES_SERVICE_PORT are not both set, as they are in ` +
          "a pod; elsewhere set them to the API server's address, and HENGE_KUBERNETES_ACCOUNT to a folder with the " +
          'files token, ca.crt and namespace',
      );
    }
    this.host = host.replace(/^\[(.*)\]$/, '$1');
    this.port = Number(port);
    if (!/^\d+$/.test(port) || this.port < 1 || this.port > 65_535) {
      throw new ConfigError(`registry ${location}: KUBERNETES_SERVICE_PORT is ${JSON.stringify(port)}, not a port`);
    }
    this.folder = environment.HENGE_KUBERNETES_ACCOUNT || FOLDER_DEFAULT;
    this.#credentials = this.#readCredentials();
    this.namespace = this.#read('namespace', /^[a-z\d-]+$/);
  }

  get credentials(): Credentials {
    if (monotonicMs() - this.#readAtMs > READ_AGAIN_MS) this.refresh();
    return this.#credentials;
  }

  refresh(): void {
    this.#readAtMs = monotonicMs();
    try {
      this.#credentials = this.#readCredentials();
    } catch {
      // A file is being replaced, or the process has no descriptor left. The old token may still be valid.
    }
  }

  #readCredentials(): Credentials {
    return { token: this.#read('token', /^[!-~]+$/), ca: this.#read('ca.crt', /-----BEGIN CERTIFICATE-----/) };
  }

  #read(name: string, form: RegExp): string {
    const path = join(this.folder, name);
    let fault = 'is empty or malformed';
    try {
      const text = readWatched(path, FILE_BYTES_MAX).toString().trim();
      if (form.test(text)) return text;
    } catch (error) {
      fault = `cannot be read (${(error as NodeJS.ErrnoException).code ?? (error as Error).message})`;
    }
    throw new ConfigError(
      `registry ${this.location} needs a service account, and ${path} ${fault}; set automountServiceAccountToken: ` +
        'true in the pod, or HENGE_KUBERNETES_ACCOUNT to a folder with the files token, ca.crt and namespace',
    );
  }
}
