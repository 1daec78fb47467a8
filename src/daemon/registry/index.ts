/** Opens the registry that `--registry` names. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Registry } from '../../cluster/index.js';
import { ConfigError } from '../config/config.js';
import type { Health } from '../primary/health.js';
import type { Logger } from '../telemetry/log.js';
import { DirectoryRegistry } from './directory.js';
import { EtcdRegistry } from './etcd.js';
import { type EtcdCertificates, EtcdError } from './etcd-gateway.js';
import { FormattedRegistry } from './format.js';
import { KubernetesRegistry } from './kubernetes.js';
import { KubernetesError } from './kubernetes-api.js';
import { parseRegistryLocation } from './location.js';

/**
 * An etcd at https:// must have a certificate of a public authority or of one that `certificates` name, and is shown
 * the node's own. `log` gets the records of a newer format that watches leave out.
 * @throws RangeError when `location` is not understood; a server that is out of reach shows at the first call
 * @throws ConfigError for `kubernetes:` without a service account
 */
export async function openRegistry(location: string, certificates?: EtcdCertificates, log?: Logger): Promise<Registry> {
  const parsed = parseRegistryLocation(location);
  const stored =
    parsed.kind === 'directory'
      ? await DirectoryRegistry.open(parsed.path)
      : parsed.kind === 'kubernetes'
        ? new KubernetesRegistry(parsed.name, process.env, log)
        : new EtcdRegistry(location, { ...parsed, certificates });
  return new FormattedRegistry(stored, log);
}

/** How long a starting node waits before it asks a silent registry again. */
const ASK_AGAIN_MS = 1_000;

/** Repeats `run` until the registry is within reach. @throws ConfigError when Kubernetes refuses a request */
export async function whenReached<T>(run: () => Promise<T>, log: Logger, health: Health): Promise<T> {
  // Each kind of error is logged once: a server may be silent at first, and then turn out to be the wrong one.
  const logged = new Set<unknown>();
  for (;;) {
    try {
      return await run();
    } catch (error) {
      if (error instanceof KubernetesError && !error.isTransient) throw new ConfigError(error.message);
      if (!((error instanceof EtcdError || error instanceof KubernetesError) && error.isTransient)) throw error;
      health.starting(`waiting for the registry: ${error.message}`);
      const message = `the registry does not answer, and the node waits: ${error.message}`;
      if (!logged.has(error.constructor)) log.warn({ event: 'registry-failed', err: error }, message);
      logged.add(error.constructor);
      await sleep(ASK_AGAIN_MS);
    }
  }
}
