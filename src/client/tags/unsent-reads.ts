/**
 * The reads of markers and clocks that have not left this process, by scope and name. Callers share what was made of
 * such a read, which saves each of them a key, a frame and a promise. A read that has left is not shared: it might miss
 * an invalidation that has ended since.
 */

import { BLANK, keepShape } from '../base/shapes.js';
import type { Sharing } from '../requests/cluster.js';

/** A shared read has the deadline of its first caller, so that of the others may differ by this at most. */
const DEADLINE_SLACK_MS = 20;

type Request = Parameters<Sharing['begun']>[0];

/** It is a class to avoid pretenuring (base/young.ts). */
class Unsent<T> {
  constructor(
    readonly level: number,
    readonly deadlineAt: number,
    readonly request: Request,
    readonly shared: T,
  ) {}
}

keepShape(new Unsent(0, 0, BLANK, BLANK));

export class UnsentReads<T> implements Sharing {
  #scopes: Map<string, Map<string, Unsent<T>>> | undefined;
  #request: Request | undefined;

  /** Hot path: two lookups. */
  find(scope: string, name: string, level: number, deadlineAt: number): T | undefined {
    const known = this.#scopes?.get(scope)?.get(name);
    const isEqual = known?.level === level && Math.abs(known.deadlineAt - deadlineAt) <= DEADLINE_SLACK_MS;
    return isEqual && known.request.isUnsent ? known.shared : undefined;
  }

  /** `read` makes one read with this table as its `sharing`. Returns its result. */
  add(scope: string, name: string, level: number, deadlineAt: number, read: () => T): T {
    this.#request = undefined;
    const shared = read();
    if (this.#request === undefined) return shared;
    this.#scopes ??= new Map();
    const names = this.#scopes.getOrInsertComputed(scope, () => new Map());
    names.set(name, new Unsent(level, deadlineAt, this.#request, shared));
    return shared;
  }

  readonly begun = (request: Request): void => {
    this.#request = request;
  };

  reset(): void {
    this.#scopes = this.#request = undefined;
  }
}
