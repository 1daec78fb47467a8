/**
 * Tells whether one direction of a link keeps stalling (docs/internals/replication.md, rule 29). Pure.
 *
 * On a path that drops large packets, a link works until its first large frame. It is then silent, hung up after 5 s,
 * and opened again. The short life of each new link must not make the path seem sound.
 */

/** Four heartbeats. It does not follow the lease, because the time after which a link is hung up does not either. */
const STALL_MS = 2_000;
/** A link's whole cycle of stall, hang-up and dial takes about 6 s. */
const RECURS_WITHIN_MS = 8_000;

export class Stalls {
  isRecurring = false;
  #isStalled = false;
  #last: { readonly atMs: number; readonly connection: number | undefined; readonly isAgain: boolean } | undefined;

  /** `connection`, if known: a second stall of the same one does not count, since a full link has such gaps. */
  look(silentMs: number, nowMs: number, connection?: number): void {
    const last = this.#last !== undefined && nowMs - this.#last.atMs < RECURS_WITHIN_MS ? this.#last : undefined;
    const isStalled = silentMs >= STALL_MS;
    const isAgain = last !== undefined && (connection === undefined || connection !== last.connection);
    this.#last = isStalled && !this.#isStalled ? { atMs: nowMs, connection, isAgain } : last;
    this.#isStalled = isStalled;
    this.isRecurring = this.#last?.isAgain === true;
  }
}
