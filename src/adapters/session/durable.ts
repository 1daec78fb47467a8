/**
 * Writes that survive the loss of a node. They ask for `quorum` whenever the cluster has enough members for it, and for
 * `one` otherwise: a single default node has one of two copies, and would refuse `quorum` at the deadline.
 */
import { type AckLevel, type Henge, HengeError, type Keyspace } from '../../index.js';

/** Asking for the members costs a request. A node that joins is counted this much later at most. */
const LEVEL_MS_MAX = 1_000;
/** One node's death breaks a write once; the third attempt is for a second node, or a changed level. */
const ATTEMPTS_MAX = 3;

export class DurableWrites {
  readonly #client: Henge;
  #level: Promise<AckLevel> | undefined;
  #askedAt = 0;

  constructor(keys: Keyspace) {
    this.#client = keys.client as Henge;
  }

  /** Runs `write`, which must be safe to repeat. */
  async run<T>(write: (ack: AckLevel) => Promise<T>): Promise<T> {
    for (let attempt = 1; ; attempt++) {
      const isKnown = this.#level !== undefined && performance.now() - this.#askedAt < LEVEL_MS_MAX;
      const ack = await (isKnown && this.#level ? this.#level : this.#ask());
      try {
        return await write(ack);
      } catch (error) {
        if (attempt === ATTEMPTS_MAX) throw error;
        if (hasCode(error, 'CONNECTION_LOST')) continue;
        if (!hasCode(error, 'NOT_ENOUGH_REPLICAS') || (await this.#ask()) === ack) throw error;
      }
    }
  }

  #ask(): Promise<AckLevel> {
    this.#askedAt = performance.now();
    this.#level = this.#client.topology().then(
      ({ rf, members }) => {
        const present = members.filter(({ state, isJoining }) => state !== 'away' && !isJoining);
        return present.length > rf / 2 ? 'quorum' : 'one';
      },
      // The write waits longer for a node than this request did, and reports the outage.
      () => {
        this.#level = undefined;
        return 'quorum';
      },
    );
    return this.#level;
  }
}

export function hasCode(error: unknown, code: HengeError['code']): boolean {
  return error instanceof HengeError && error.code === code;
}
