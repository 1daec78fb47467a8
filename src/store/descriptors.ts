/** The part of the addon that is about file descriptors, and about sockets that never become connections. */

/** Connections that were turned away since the last look, and are not in `ConnectionCounts.refused`. */
export interface NativeRefusals {
  readonly outOfDescriptors: number;
  /** Failed TLS handshakes, with OpenSSL's reason. An empty address is unknown, or stands for several. */
  readonly handshakes: readonly { readonly address: string; readonly reason: string; readonly count: number }[];
}

export interface NativeDescriptors {
  /** A listening TCP socket with SO_REUSEPORT: the kernel spreads connections over all workers. Port 0: a free one. */
  listenTcp(host: string, port: number, backlog: number): { readonly descriptor: number; readonly port: number };
  /**
   * Writes what it can without waiting for the reader, even if the descriptor blocks. Returns the number of bytes: 0
   * also if the descriptor cannot be written to.
   */
  writeNow(descriptor: number, bytes: Uint8Array): number;
  /** How many file descriptors this process may have, and how many are free, counted up to `most`. */
  descriptors(most: number): { readonly limit: number; readonly free: number };
  /** Locks a file until the descriptor is closed. False: another process holds the lock. */
  lockFile(descriptor: number): boolean;
  /** Frees the blocks of zeros in a part of a file, and locks it. False: it is in use, or cannot have holes. */
  punchHoles(descriptor: number, from: number, end: number): boolean;
  /** Allocates a part of a file in memory, on another thread. Resolves to the system's refusal, or to ''. */
  allocateLater(descriptor: number, from: number, bytes: number): Promise<string>;
}
