/** The settings that a daemon gives its workers, as far as simulated ones need them. */
import type { TopologyView } from '../../../src/cluster/index.js';
import type { WorkerBoot } from '../../../src/daemon/ipc/messages.js';
import { HEALTHY } from '../../../src/status/health.js';
import type { NativeWorker } from '../../../src/store/index.js';
import type { Machine, WorldOptions } from './parts.js';

const VALUE_BYTES_MAX = 65_536;
/** The largest value that an arena takes. */
export const STORED_BYTES_MAX = 1_024;
const LEVELS = { one: 0, quorum: 1, all: 2 } as const;
const NOTHING = Buffer.alloc(0);

/** The facts about a daemon that responses to clients need. */
export const bootOf = ({ identity, world }: Machine, topology: TopologyView): WorkerBoot =>
  ({
    self: identity,
    cluster: 'sim',
    topology,
    health: HEALTHY,
    config: { maxValue: world.options.statesValueLimit ? STORED_BYTES_MAX : VALUE_BYTES_MAX },
  }) as unknown as WorkerBoot;

/** Undefined: the nodes of this world have no Redis port. */
export function redisPortOf(options: WorldOptions): Parameters<NativeWorker['serveRedis']>[0] | undefined {
  if (options.redisAck === undefined && !options.hasChannels) return undefined;
  return { needsUser: false, level: LEVELS[options.redisAck ?? 'one'], facts: NOTHING, config: NOTHING };
}
