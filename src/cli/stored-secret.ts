/** Reads the secret of an existing cluster, and changes nothing. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { ConfigRecord } from '../cluster/index.js';
import { ConfigError, openRegistry, type Secrets, secretsIn, secretsInFile } from '../daemon/index.js';

/** The secret in a file, or the one that the folder registry `dir:PATH` keeps. @throws ConfigError */
export async function secretsAt(place: string, warn?: (message: string) => void): Promise<Secrets> {
  if (!place.startsWith('dir:')) return secretsInFile(place, warn);
  // Opening any other folder would make a registry of it.
  if (!existsSync(join(place.slice('dir:'.length), '.nodes')))
    throw new ConfigError(`There is no cluster in ${place}.`);
  const registry = await openRegistry(place);
  try {
    const secret = ConfigRecord.safeParse((await registry.get('config'))?.value).data?.secret;
    if (secret === undefined) throw new ConfigError(`${place} keeps no secret: name the nodes' --secret-file.`);
    return secretsIn(secret);
  } finally {
    registry.close();
  }
}
