/**
 * Which secrets let a node start, and the hash seed that follows from them.
 *
 * The record `config` has the fingerprint of the cluster's secret. Two rolling restarts replace it. In the first, nodes
 * have the new secret and the previous one, and each notes the new one in its member record. In the second they have
 * only the new one: the first of them finds it in all members' records, and makes it the cluster's.
 *
 * All nodes use the same hash seed, because deletions travel as hashes, and arenas depend on it. So it outlives the
 * secret that it was derived from. It is secret too: with it, a client could choose keys that collide. The registry
 * therefore has it only sealed, as its XOR with a pad that is derived from the new secret and used for nothing else.
 */
import { createHmac } from 'node:crypto';
import { ConfigRecord, MemberRecord, memberKey, participantsOf, TopologyRecord } from '../../cluster/index.js';
import { type Secrets, secretFingerprint, secretsIn } from '../auth/secret.js';
import { ConfigError } from '../config/config.js';
import type { Records } from '../registry/migrations/dry-run.js';
import { isMigratedCluster } from '../registry/migrations/first-release.js';

/** Attempts at compare-and-set. Each failure means that another process succeeded. */
const PUT_ATTEMPTS_MAX = 20;

export interface Admission {
  readonly hashSeed: bigint;
  /** For the node's member record. Undefined: the cluster has never had another secret than this node's. */
  readonly ownSecret: MemberRecord['secret'];
}

/** Releases that know no sealed seed would derive a wrong one. With this prefix they refuse every secret. */
const replacedFingerprint = (secret: string): string => `replaced ${secretFingerprint(secret)}`;

export const isSecretOf = ({ secretFingerprint: found, sealedSeed }: ConfigRecord, secret: string): boolean =>
  found === (sealedSeed === undefined ? secretFingerprint(secret) : replacedFingerprint(secret));

/**
 * Checks the secrets of the node `self`, and makes one of them the cluster's if all other members use it.
 * @throws ConfigError when the node could not talk to every member
 */
export async function admitSecrets(registry: Records, secrets: Secrets, self?: string): Promise<Admission> {
  for (let attempt = 0; attempt < PUT_ATTEMPTS_MAX; attempt++) {
    const record = await registry.get('config');
    const config = ConfigRecord.parse(record?.value);
    const known = secrets.find((secret) => isSecretOf(config, secret));
    if (known !== undefined) return admission(config, known, secrets[0]);
    await registry.put('config', await withNewSecret(registry, config, { secrets, self }), record?.revision ?? 0);
  }
  throw new Error(`${registry.location}: config could not be written: other processes kept changing it`);
}

function admission({ cluster, sealedSeed }: ConfigRecord, known: string, own: string): Admission {
  // A migrated cluster keeps the seed of ddd0d02, because its tombstones have no keys that could be hashed again.
  const label = isMigratedCluster(cluster) ? 'henge hash seed' : `henge hash seed ${cluster}`;
  const padOf = (secret: string): bigint => derive(secret, `henge seal of the hash seed ${cluster}`);
  const hashSeed = sealedSeed === undefined ? derive(known, label) : BigInt(`0x${sealedSeed}`) ^ padOf(known);
  if (sealedSeed === undefined && known === own) return { hashSeed, ownSecret: undefined };
  const sealed = (hashSeed ^ padOf(own)).toString(16).padStart(16, '0');
  return { hashSeed, ownSecret: { fingerprint: secretFingerprint(own), sealedSeed: sealed } };
}

const derive = (secret: string, label: string): bigint =>
  createHmac('sha256', secret).update(label).digest().readBigUInt64LE();

async function withNewSecret(
  registry: Records,
  { secret: kept, ...config }: ConfigRecord,
  { secrets, self }: { readonly secrets: Secrets; readonly self: string | undefined },
): Promise<ConfigRecord> {
  const { current } = TopologyRecord.parse((await registry.get('topology'))?.value);
  const members = await Promise.all(
    participantsOf(current).map(async ({ name }) => {
      const record = MemberRecord.safeParse((await registry.get(memberKey(name)))?.value).data;
      return { name, ...record?.secret };
    }),
  );
  for (const secret of secrets) {
    const fingerprint = secretFingerprint(secret);
    const sealedSeed = members.find((member) => member.fingerprint === fingerprint)?.sealedSeed;
    if (sealedSeed === undefined) continue;
    const behind = members.filter((member) => member.name !== self && member.fingerprint !== fingerprint);
    if (behind.length > 0) {
      throw new ConfigError(
        `the cluster in ${registry.location} still needs its previous secret: ` +
          `first restart ${behind.map(({ name }) => name).join(', ')} with both secrets`,
      );
    }
    const isKept = kept !== undefined && secretsIn(kept).includes(secret);
    const counter = Math.max((config.counter ?? 0) + 1, Date.now());
    const replaced = { secretFingerprint: replacedFingerprint(secret), sealedSeed, counter };
    return { ...config, ...replaced, ...(isKept && { secret: kept }) };
  }
  throw new ConfigError(
    self === undefined
      ? `no node of the cluster in ${registry.location} has the new secret yet: first restart all of them`
      : `--secret-file is not the secret of the cluster in ${registry.location}; all nodes must agree ` +
          '(after henge secret finish, start all nodes with FILE.both first; see henge secret --help)',
  );
}
