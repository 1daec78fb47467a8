/**
 * The server of --against as a side of the run. It may be in production, so the run starts only if it can delete its
 * keys again. INFO, SCAN and scripts are used if they are allowed, and CONFIG never.
 */
import { createHash } from 'node:crypto';
import { Failure } from '../../command.js';
import { type Access, textOf } from '../../import/address.js';
import { type Connection, Refused } from '../../import/connection.js';
import { Source } from '../../import/source.js';
import { bytes, count } from '../../terminal.js';
import type { Job, Options } from '../job.js';
import type { Target } from '../target.js';
import { redisAccessOf, reworded } from './access.js';
import { clearRedis } from './clear.js';
import { fieldOf, memoryWarning, numberOf, productOf, usageOf } from './info.js';

/** @throws Failure, UsageError */
export function redisTarget(job: Job, options: Options): Promise<Target> {
  const access = { ...redisAccessOf(options), probePrefix: job.prefix };
  return withSource(access, async (source) => {
    // ioredis would stay in database 0 on a master that refuses SELECT.
    for (const master of source.masters) await master.checkDatabase(access.database ?? 0);
    const infos = await infosOf(source);
    const probe = `${job.prefix}probe`;
    const connection = await source.ownerOf(Buffer.from(probe).toString('latin1')).connection(access.database);
    const hasCounters = job.workload.values.kind === 'counters' || (job.workload.mix.increment ?? 0) > 0;
    await checkRights(connection, probe, hasCounters);
    const route = {
      masters: source.isCluster ? source.masters.map(({ address }) => address) : undefined,
      hasScripts: hasCounters && (await allowsScripts(connection, probe)),
    };
    const product = productOf(infos[0] ?? '');
    const name = source.isCluster ? `${product.name} Cluster` : product.name;
    // A stopped replica stays online for a minute. Its lag is the seconds since it last acknowledged anything.
    const replicas = infos.map((info) => info.match(/^slave\d+:.*\bstate=online\b.*\blag=\d\b/gm)?.length ?? 0);
    // Henge's Redis port lists no replicas, whatever the cluster has.
    const isHengePort = infos[0]?.includes('henge_version:');
    const each = (of: (info: string) => string | undefined) =>
      [...new Set(infos.map((info) => (info && of(info)) || 'unknown'))].join(', ');
    const before = usageOf(infos);
    return {
      contender: {
        id: 'against',
        name,
        isHenge: false,
        server: `${name} ${product.version}`,
        client: 'ioredis, batched writes',
        nodes: replicas.reduce((sum, more) => sum + more, infos.length),
        copies: before && !isHengePort ? 1 + Math.min(...replicas) : 0,
        settings: {
          Address: textOf(access.address) + (access.database ? `/${access.database}` : ''),
          'Memory per node': each((info) =>
            numberOf(info, 'maxmemory') ? bytes(numberOf(info, 'maxmemory')) : 'no limit',
          ),
          'Eviction policy': each((info) => fieldOf(info, 'maxmemory_policy')),
          'Items before the run': before ? count(before.items) : 'unknown',
          TLS: access.tls ? 'on' : 'off',
          Levels: 'the master alone acknowledges writes and serves reads',
          ...(hasCounters && { Counters: route.hasScripts ? 'a script with INCR and PEXPIRE' : 'INCR and PEXPIRE' }),
        },
      },
      route,
      before,
      warning: memoryWarning(job, `${name} at ${textOf(access.address)}`, infos),
      notes: [
        !before && `${name} refuses INFO, so its replicas and evictions are not counted.`,
        new Set(replicas).size > 1 &&
          `${name} has ${Math.min(...replicas)} to ${Math.max(...replicas)} replicas per master; the fewest count.`,
        isHengePort && options.henge && 'If both sides are one cluster, they shared their keys and hits.',
        job.workload.levels && `${name} has no levels: it got no WAIT, and its master alone served each call.`,
        job.workload.tags && `${name} has no tags: it stored plain values, which is less work.`,
        hasCounters && !route.hasScripts && `${name} refuses scripts, so each increment took INCR and PEXPIRE.`,
      ].filter((note) => typeof note === 'string'),
      usage: async () => before && withSource(access, infosOf).then(usageOf, () => undefined),
      clear: (written) =>
        withSource(access, async (now) =>
          clearRedis(job, { access, route, source: now, usage: usageOf(await infosOf(now)), written }),
        ),
    };
  });
}

/** Connects anew each time: the masters may have changed under the load. */
async function withSource<T>(access: Access, work: (source: Source) => Promise<T>): Promise<T> {
  const source = new Source(access, undefined, undefined, () => undefined);
  try {
    await source.survey();
    return await work(source);
  } catch (error) {
    throw reworded(error as Error);
  } finally {
    source.close();
  }
}

const infosOf = ({ masters }: Source): Promise<string[]> =>
  Promise.all(masters.map(async (master) => (await master.info('default')) ?? ''));

/** The key does not exist, so nothing changes. */
async function checkRights(connection: Connection, key: string, hasCounters: boolean): Promise<void> {
  try {
    await connection.call('del', key).catch(unlessRedirect);
    if (hasCounters) await connection.call('pexpire', key, '1').catch(unlessRedirect);
  } catch (error) {
    if (!(error instanceof Refused)) throw error;
    if (error.reply.startsWith('READONLY'))
      throw new Failure(
        `The server at ${textOf(connection.address)} is a read-only replica. Give the URL of its master.`,
      );
    if (!error.reply.startsWith('NOPERM')) throw error;
    throw new Failure(`${error.message}. The run must remove keys like ${key}, and --prefix puts text before that.`);
  }
}

async function allowsScripts(connection: Connection, key: string): Promise<boolean> {
  const script = 'return 1';
  const sha = createHash('sha1').update(script).digest('hex');
  try {
    await connection.call('eval', script, '1', key).catch(unlessRedirect);
    await connection.call('evalsha', sha, '1', key).catch(unlessRedirect);
    return true;
  } catch (error) {
    if (error instanceof Refused) return false;
    throw error;
  }
}

/** A key's slot may be on the move. Redis redirects only a command that it knows, and that the user may run. */
function unlessRedirect(error: unknown): void {
  if (!(error instanceof Refused && /^(ASK|MOVED) /.test(error.reply))) throw error;
}
