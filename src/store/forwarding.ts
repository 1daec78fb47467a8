/**
 * The part of the addon that is about forwarding and the Redis port (native/server/forwarding/forwarder.h,
 * redis_requests.h).
 */

export interface RedisOptions {
  /** Clients must log in first. */
  readonly needsUser: boolean;
  /** The level of writes: 0 one, 1 quorum, 2 all. */
  readonly level: number;
  /** Lines of INFO's section Server, and what CONFIG GET shows: each a `byteList` of names and values in turn. */
  readonly facts: Uint8Array;
  readonly config: Uint8Array;
  /** The Redis port and the cluster port, as they were bound. */
  readonly port?: number | undefined;
  readonly clusterPort?: number | undefined;
  readonly hasTls?: boolean;
}

export interface NativeForwarding {
  /**
   * Makes a connection that this node opened, and that a peer has greeted as a forwarder, the one on which requests go
   * to that peer. `features`: those that both nodes have. False: the connection is gone, or there is one to that node.
   */
  forwardUp(connection: number, nodeNumber: number, features: number): boolean;
  /**
   * From now on a client's requests go to this node; 0: to their keys' leaders; this node's own number: nowhere.
   */
  forward(connection: number, nodeNumber: number): void;
  /** Sets how long Redis commands wait for a leader, and forwarding connections for a silent node. */
  setFailoverMs(ms: number): void;
  /** Sends a client's control frame, with the client's id, to that node. The response goes to the client. */
  relay(connection: number, frame: Uint8Array): void;

  /** To be called before the first Redis client connects. */
  serveRedis(options: RedisOptions): void;
  /** Runs Lua scripts from now on, also those that other nodes forward. */
  enableScripts(timeLimitMs: number): void;
  /** As listen(), for Redis clients. */
  listenRedis(descriptor: number): void;
  listenRedisCluster(descriptor: number): void;
  /** Sets the members that the slot map may name: a `byteList` of each one's number, id, host and cluster port. */
  listClusterPorts(members: Uint8Array): void;
  /**
   * Refuses scripts, and names this member, which runs none. No bytes: all members run them. Unless `isForAll`, only
   * callers who may write every key get them.
   */
  gateScripts(withoutScripts: Uint8Array, isForAll: boolean): void;
  /** As connect(false), for a Redis client. */
  connectRedis(): number;
  /** Responds to a LOGIN with the text of an error, or with no bytes and the user's rights as in greet(). */
  login(connection: number, refusal: Uint8Array, roles?: number, prefixes?: Uint8Array): void;
}
