/** The tags of one run of a loader: those of the call, those that the loader adds, and the moment before it began. */

import { wrongArgument } from '../base/errors.js';
import type { Tagging } from '../codec/envelope.js';
import { NEVER, parseTags } from './options.js';
import type { Tags } from './tags.js';

export class LoadTags {
  #tags: readonly string[] | undefined;
  #moment = NEVER;
  /** The moment must be read before the loader runs. Calls that use no tags are spared that request. */
  readonly isExpected: boolean;

  constructor(
    private readonly client: Tags,
    private readonly scope: string,
    given: readonly string[] | undefined,
    load: unknown,
  ) {
    this.#tags = given && [...new Set(given)];
    this.isExpected = given !== undefined || Function.prototype.toString.call(load).includes('addTags');
  }

  /** Undefined if the value has no tags. */
  get tagging(): Tagging | undefined {
    return this.#tags && { scope: this.scope, moment: this.#moment, tags: this.#tags };
  }

  /** The markers come first, so that none is refilled with a later moment than the value's. */
  async stamp(deadlineAt: number): Promise<void> {
    await this.client.prepare(this.scope, this.#tags ?? [], deadlineAt);
    this.#moment = await this.client.now(this.scope, deadlineAt);
  }

  /** @throws HengeError INVALID_ARGUMENT */
  readonly add = (...added: (string | readonly string[])[]): void => {
    if (!this.isExpected) {
      throw wrongArgument('addTags was called outside the loader itself: give getOrSet the option tags, if only []');
    }
    this.#tags = [...new Set(parseTags([...(this.#tags ?? []), ...added.flat()]))];
  };
}
