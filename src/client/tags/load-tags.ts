/** The tags of one run of a loader: those of the call, those that the loader adds, and the moment before it began. */

import type { Tagging } from '../codec/envelope.js';
import type { LoadStamp } from './load-stamps.js';
import { NEVER, parseTags } from './options.js';
import type { Tags } from './tags.js';

export class LoadTags {
  #tags: readonly string[] | undefined;
  #stamp: LoadStamp = { moment: NEVER };
  #hasEnded = false;
  #hasWarned = false;

  constructor(
    private readonly client: Tags,
    private readonly scope: string,
    private readonly given: readonly string[] | undefined,
  ) {
    this.#tags = given && [...new Set(given)];
  }

  /** Must end before the loader begins. Rejects only if the call has tags. */
  async stamp(deadlineAt: number): Promise<void> {
    const { client, scope } = this;
    if (this.#tags === undefined) {
      this.#stamp = await client.loadStamps.take(scope, deadlineAt);
      return;
    }
    // The markers come first, so that none is refilled with a later moment than the value's.
    await client.prepare(scope, this.#tags, deadlineAt);
    this.#stamp = { moment: await client.now(scope, deadlineAt) };
  }

  /** Keeps the stamp usable while the loader runs. */
  renew(deadlineAt: number): void {
    if ('token' in this.#stamp && this.#stamp.token !== undefined) this.client.loadStamps.renew(this.scope, deadlineAt);
  }

  /**
   * A late call comes from work that nobody awaits, where an error would end the process. So it only warns.
   * @throws HengeError INVALID_ARGUMENT
   */
  readonly add = (...added: (string | readonly string[])[]): void => {
    const tags = [...new Set(parseTags([...(this.#tags ?? []), ...added.flat()]))];
    if (!this.#hasEnded) this.#tags = tags;
    else if (tags.length > (this.#tags?.length ?? 0) && !this.#hasWarned) {
      this.#hasWarned = true;
      const message = `addTags was called after its loader had returned, so the value lacks the tag '${tags.at(-1)}'`;
      process.emitWarning(message, { code: 'HENGE_LATE_TAGS' });
    }
  };

  /**
   * The loader has returned. Undefined if its value has no tags. With an `error` the moment is unknown, and the value
   * counts as invalidated.
   */
  end(deadlineAt: number): Promise<{ tagging: Tagging; error?: unknown }> | undefined {
    const { client, scope } = this;
    const tags = this.#tags;
    this.#hasEnded = true;
    if (this.given === undefined) client.loadStamps.count(tags !== undefined);
    if (tags === undefined) return undefined;
    const stamp = this.#stamp;
    return ('error' in stamp ? Promise.reject(stamp.error) : client.since(scope, stamp, deadlineAt)).then(
      (moment) => ({ tagging: { scope, moment, tags } }),
      (error) => ({ tagging: { scope, moment: NEVER, tags }, error }),
    );
  }
}
