/** Makes the requests of a long list keep to their connections' windows, like those of getMany and setMany. */

import { keepShape } from '../base/shapes.js';
import { Bulk } from '../requests/cluster.js';

/** Requests of one step have similar sizes. */
type Step = 'read' | 'lease' | 'write';

/** So few requests need no window. */
const FEW_MAX = 10;

export class ListBulks {
  readonly #counts: Record<Step, number> = { read: 0, lease: 0, write: 0 };
  readonly #bulks: Partial<Record<Step, Bulk>> = {};

  constructor(private readonly renewsDeadlines: boolean) {}

  /** The bulk call of the next request. Its size is left open, so it is never shed as a whole. */
  next(step: Step): Bulk | undefined {
    if (++this.#counts[step] > FEW_MAX) this.#bulks[step] ??= new Bulk(this.renewsDeadlines);
    return this.#bulks[step];
  }
}

keepShape(new ListBulks(false));
