/**
 * JavaScript's part of the Redis port and the cluster port. Native code speaks the protocol and runs the commands. This
 * file gives it the settings for INFO and CONFIG GET and the members' addresses, and checks the passwords of AUTH.
 */
import { createHash } from 'node:crypto';
import { machine, release, type } from 'node:os';
import type { TopologyView } from '../../cluster/index.js';
import { parseHostPort } from '../../formats/addresses.js';
import { byteList } from '../../protocol/index.js';
import type { ControlFrame, NativeWorker } from '../../store/index.js';
import { VERSION } from '../../system/version.js';
import { type Authenticator, TOO_MANY } from '../auth/authenticator.js';
import { clusterIdOf } from '../auth/peer-dial.js';
import { rightsOf } from '../auth/rights.js';
import { ACK_LEVELS } from '../config/config.js';
import { clusterPortAddressOf, hasClusterPort } from '../config/ports.js';
import { storedBytesMaxOf } from '../config/value-limit.js';
import type { WorkerBoot } from '../ipc/messages.js';
import type { Guest } from './control.js';

/** Clients know this error by its text. */
const WRONG_PASSWORD = 'WRONGPASS invalid username-password pair or user is disabled.';
const ACCEPTED = Buffer.alloc(0);

type Socket = { readonly descriptor: number; readonly port: number } | undefined;

export class RedisPort {
  /** The address of this node's cluster port; undefined: it has none, or does not listen yet. */
  #clusterAddress: string | undefined;

  constructor(
    private readonly boot: WorkerBoot,
    private readonly native: Pick<
      NativeWorker,
      'serveRedis' | 'listenRedis' | 'listenRedisCluster' | 'listClusterPorts' | 'login' | 'address'
    >,
    /** Undefined: clients need no user. */
    private readonly users: Authenticator | undefined,
  ) {}

  /** Serves Redis clients on listening sockets. */
  listen(sockets: { readonly plain: Socket; readonly cluster: Socket }, topology: TopologyView | undefined): void {
    const { config, self, cluster, startedAtMs } = this.boot;
    this.native.serveRedis({
      needsUser: this.users !== undefined,
      level: ACK_LEVELS.indexOf(config.redisAck),
      port: sockets.plain?.port,
      clusterPort: sockets.cluster?.port,
      hasTls: config.tlsCert !== undefined,
      facts: pairs({
        henge_version: VERSION,
        henge_node: self.name,
        henge_cluster: clusterIdOf(cluster) ?? '',
        // All workers of a node give the same responses, or monitors would see restarts.
        process_id: process.ppid,
        run_id: idOf(`${self.name} ${startedAtMs}`),
        os: `${type()} ${release()} ${machine()}`,
        started_at_ms: Math.floor(startedAtMs),
      }),
      config: pairs({
        maxmemory: config.memory,
        'maxmemory-policy': 'allkeys-lfu',
        maxclients: config.maxConnections,
        timeout: config.keepsIdleRedis ? 0 : Math.ceil(config.idleTimeout / 1_000),
        databases: 16,
        'proto-max-bulk-len': storedBytesMaxOf(config),
        'notify-keyspace-events': '',
        'slowlog-max-len': 128,
        save: '',
        appendonly: 'no',
      }),
    });
    this.#clusterAddress = clusterPortAddressOf(config, sockets.cluster?.port);
    this.adopt(topology);
    if (sockets.plain) this.native.listenRedis(sockets.plain.descriptor);
    if (sockets.cluster) this.native.listenRedisCluster(sockets.cluster.descriptor);
  }

  /**
   * Names the members for the slot map. This node's own address comes from its settings, since the topology may be
   * older than its record, or have come by way of a node of 0.7.0. It is left out once the node has left, unless the
   * map would be empty.
   */
  adopt(topology: TopologyView | undefined): void {
    const [{ self, cluster }, own] = [this.boot, this.#clusterAddress];
    if (own === undefined) return;
    const { members = [] } = topology ?? {};
    const others = members.filter(
      (member) => member.number !== self.number && member.state !== 'away' && hasClusterPort(member, own),
    );
    const isListed = others.length === 0 || members.some(({ number }) => number === self.number);
    const listed = isListed ? [{ ...self, redisCluster: own }, ...others] : others;
    const fields = listed.flatMap(({ name, number, redisCluster = '' }) => {
      const address = parseHostPort(redisCluster);
      return address?.port ? [number, idOf(`${cluster} ${name}`), address.host, address.port] : [];
    });
    this.native.listClusterPorts(textList(fields));
  }

  /** Responds to a LOGIN. Only a node with users gets one. After a wrong password the connection keeps its user. */
  async login({ connection, key, value }: ControlFrame, guest: Guest): Promise<void> {
    const [user, password] = [key.toString(), value.toString()];
    const outcome = await this.users?.login({ user, password, address: this.native.address(connection) });
    if (typeof outcome !== 'object') {
      return this.native.login(connection, Buffer.from(outcome === TOO_MANY ? `ERR ${TOO_MANY}` : WRONG_PASSWORD));
    }
    guest.user = user;
    guest.grant = outcome;
    const { roles, prefixes } = rightsOf(outcome);
    this.native.login(connection, ACCEPTED, roles, prefixes);
  }
}

/** Redis' ids have 40 digits. */
const idOf = (text: string): string => createHash('sha256').update(text).digest('hex').slice(0, 40);

const textList = (parts: readonly (string | number)[]): Buffer =>
  byteList(parts.map((part) => Buffer.from(String(part))));

const pairs = (values: Readonly<Record<string, string | number>>): Buffer => textList(Object.entries(values).flat());
