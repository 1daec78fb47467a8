/**
 * A read whose leader cannot serve it. The client asks enough other copies to find every write that a quorum
 * acknowledged, and takes the newest version (docs/internals/replication.md, rule 24). If a copy cannot respond, the
 * next one is asked. Pure: the caller sends the requests, and reports each response or failure.
 *
 *   next() ──▶ ask ──▶ onResponse() or failed() ──▶ next() … ──▶ state: done (see `newest`), or short of copies
 *
 * While the list of members changes, a write may have been acknowledged by a quorum of the old list or of the new one.
 * Then there are two quotas, and one response may count for both.
 */

/** A number of copies that must respond, and the copies to choose them from. */
export interface Quota<Copy> {
  readonly copies: readonly Copy[];
  readonly needed: number;
  /**
   * Responses of copies that are not in sync count too. Such a copy has every write that it acknowledged itself, which
   * is all that this quota must find. The copies of the other quota know the older writes.
   */
  readonly mayLack: boolean;
}

/** One copy's response. For a missing key, the version is that of its deletion, or empty. */
export interface CopyResponse<A> {
  /** The version as text: a greater one is newer (version.ts). */
  readonly version: string;
  readonly isMiss: boolean;
  /** The copy is not in sync. */
  readonly isLacking: boolean;
  readonly response: A;
}

type Stage = 'asked' | 'whole' | 'lacking' | 'failed';

export class CopyRead<Copy, A> {
  readonly #stages = new Map<Copy, Stage>();
  #newest: CopyResponse<A> | undefined;

  constructor(private readonly quotas: readonly Quota<Copy>[]) {}

  /** A copy to ask now; call it again until it gives none. */
  next(): Copy | undefined {
    for (const quota of this.quotas) {
      if (this.#count(quota, 'asked') + this.#countResponses(quota) >= quota.needed) continue;
      const copy = quota.copies.find((one) => !this.#stages.has(one));
      if (copy === undefined) continue;
      this.#stages.set(copy, 'asked');
      return copy;
    }
    return undefined;
  }

  onResponse(copy: Copy, response: CopyResponse<A>): void {
    this.#stages.set(copy, response.isLacking ? 'lacking' : 'whole');
    if (isNewer(response, this.#newest)) this.#newest = response;
  }

  failed(copy: Copy): void {
    this.#stages.set(copy, 'failed');
  }

  get state(): 'waiting' | 'done' | 'short' {
    if (this.quotas.every((quota) => this.#countResponses(quota) >= quota.needed)) return 'done';
    const isShort = (quota: Quota<Copy>): boolean => {
      const unasked = quota.copies.filter((copy) => !this.#stages.has(copy)).length;
      return this.#countResponses(quota) + this.#count(quota, 'asked') + unasked < quota.needed;
    };
    return this.quotas.some(isShort) ? 'short' : 'waiting';
  }

  get newest(): A | undefined {
    return this.#newest?.response;
  }

  #countResponses(quota: Quota<Copy>): number {
    return this.#count(quota, 'whole') + (quota.mayLack ? this.#count(quota, 'lacking') : 0);
  }

  #count({ copies }: Quota<Copy>, stage: Stage): number {
    return copies.filter((copy) => this.#stages.get(copy) === stage).length;
  }
}

/** With equal versions a value is preferred to a miss: the copy without the item may have evicted it. */
function isNewer<A>(response: CopyResponse<A>, than: CopyResponse<A> | undefined): boolean {
  if (than === undefined || response.version > than.version) return true;
  return response.version === than.version && than.isMiss && !response.isMiss;
}
