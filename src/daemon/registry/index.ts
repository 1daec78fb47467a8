/** Opens the registry that `--registry` names. */
import type { Registry } from '../../cluster/index.js';
import { parseRegistryLocation } from '../config/registry-location.js';
import type { Logger } from '../log/log.js';
import { DirectoryRegistry } from './directory/registry.js';
import type { EtcdCertificates } from './etcd/gateway.js';
import { EtcdRegistry } from './etcd/registry.js';
import { FormattedRegistry } from './format.js';
import { KubernetesRegistry } from './kubernetes/registry.js';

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
