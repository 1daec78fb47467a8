/**
 * JavaScript's part of the Redis port. Native code speaks the protocol and runs the commands. This file gives it the
 * settings that INFO and CONFIG GET show, and checks the passwords of AUTH.
 */
import { createHash } from 'node:crypto';
import { machine, release, type } from 'node:os';
import { byteList } from '../../protocol/index.js';
import type { ControlFrame, NativeWorker } from '../../store/index.js';
import { VERSION } from '../../system/version.js';
import { type Authenticator, TOO_MANY } from '../auth/authenticator.js';
import { clusterIdOf } from '../auth/peer-dial.js';
import { rightsOf } from '../auth/rights.js';
import { ACK_LEVELS } from '../config/config.js';
import { storedBytesMaxOf } from '../config/value-limit.js';
import type { WorkerBoot } from '../ipc/messages.js';
import type { Guest } from './control.js';

/** Clients know this error by its text. */
const WRONG_PASSWORD = 'WRONGPASS invalid username-password pair or user is disabled.';
const ACCEPTED = Buffer.alloc(0);

export class RedisPort {
  constructor(
    private readonly boot: WorkerBoot,
    private readonly native: Pick<NativeWorker, 'serveRedis' | 'listenRedis' | 'login' | 'address'>,
    /** Undefined: clients need no user. */
    private readonly users: Authenticator | undefined,
  ) {}

  /** Serves Redis clients on a listening socket. */
  listen({ descriptor, port }: { readonly descriptor: number; readonly port: number }): void {
    const { config, self, cluster, startedAtMs } = this.boot;
    this.native.serveRedis({
      needsUser: this.users !== undefined,
      level: ACK_LEVELS.indexOf(config.redisAck),
      facts: pairs({
        henge_version: VERSION,
        henge_node: self.name,
        henge_cluster: clusterIdOf(cluster) ?? '',
        tcp_port: port,
        // All workers of a node give the same responses, or monitors would see restarts.
        process_id: process.ppid,
        run_id: createHash('sha256').update(`${self.name} ${startedAtMs}`).digest('hex').slice(0, 40),
        os: `${type()} ${release()} ${machine()}`,
        started_at_ms: Math.floor(startedAtMs),
      }),
      config: pairs({
        maxmemory: config.memory,
        'maxmemory-policy': 'allkeys-lfu',
        maxclients: config.maxConnections,
        timeout: config.keepsIdleRedis ? 0 : Math.ceil(config.idleTimeout / 1_000),
        databases: 16,
        port,
        'proto-max-bulk-len': storedBytesMaxOf(config),
        'notify-keyspace-events': '',
        'slowlog-max-len': 128,
        save: '',
        appendonly: 'no',
      }),
    });
    this.native.listenRedis(descriptor);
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

const pairs = (values: Readonly<Record<string, string | number>>): Buffer =>
  byteList(Object.entries(values).flatMap((pair) => pair.map((part) => Buffer.from(String(part)))));
