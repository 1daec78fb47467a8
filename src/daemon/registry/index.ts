/** Opens the registry that `--registry` names. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Registry } from '../../cluster/index.js';
import type { Certificates } from '../auth/certificates.js';
import type { Health } from '../primary/health.js';
import type { Logger } from '../telemetry/log.js';
import { DirectoryRegistry } from './directory.js';
import { EtcdRegistry } from './etcd.js';
import { EtcdError } from './etcd-gateway.js';
import { FormattedRegistry } from './format.js';
import { parseRegistryLocation } from './location.js';

/**
 * An etcd at https:// must have a certificate of a public authority or of one that `certificates` name, and is shown
 * the node's own. `log` gets the records of a newer format that watches leave out.
 * @throws RangeError when `location` is not understood; an etcd that is out of reach shows at the first call
 */
export async function openRegistry(location: string, certificates?: Certificates, log?: Logger): Promise<Registry> {
  const parsed = parseRegistryLocation(location);
  const stored =
    parsed.kind === 'directory'
      ? await DirectoryRegistry.open(parsed.path)
      : new EtcdRegistry(location, { ...parsed, certificates });
  return new FormattedRegistry(stored, log);
}

/** How long a starting node waits before it asks a silent etcd again. */
const ASK_AGAIN_MS = 1_000;

/** Repeats `run` until etcd is within reach. */
export async function whenReached<T>(run: () => Promise<T>, log: Logger, health: Health): Promise<T> {
  for (let isFirst = true; ; isFirst = false) {
    try {
      return await run();
    } catch (error) {
      if (!(error instanceof EtcdError && error.isTransient)) throw error;
      health.starting(`waiting for the registry: ${error.message}`);
      if (isFirst) log.warn({ event: 'registry-failed', err: error }, 'the registry does not answer: the node waits');
      await sleep(ASK_AGAIN_MS);
    }
  }
}
