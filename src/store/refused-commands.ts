/** The counts of commands that the Redis port has refused (native/commands/redis/refusal_counts.h). */

export interface RefusedCommand {
  readonly reason: string;
  /** In lowercase, and from a fixed list: `lpush`, `client|tracking`, `json.*` or `(other)`. */
  readonly command: string;
  /** Since the node started. */
  readonly count: number;
  /** The time since the last one. */
  readonly agoMs: number;
}

export interface RefusedClient extends RefusedCommand {
  /** `name (library version)`, or the parts of it that the client has given. */
  readonly client: string;
  readonly address: string;
}

export interface NativeRefusedCommands {
  /** The sums over all workers, the latest first. Each worker remembers its latest 256 pairs of client and command. */
  refusedCommands(isByClient: false): readonly RefusedCommand[];
  refusedCommands(isByClient: true): readonly RefusedClient[];
}
