/**
 * The scopes around a scope, whose invalidations end its values too (docs/internals/protocol.md, "Tags").
 *
 * Clocks of different scopes cannot be compared, so a value has a moment of each. They stand in one text:
 *
 *   scope 'shop:eu:'      moment of 'shop:eu:' │ moment of '' │ moment of 'shop:'
 *
 * A user with prefixes may not read the keys of the scopes around those. Its values are *exempt* from these scopes,
 * and its reads pass over them.
 */

import { HengeError } from '../base/errors.js';
import { MOMENT_LENGTH, type Tagging } from '../codec/envelope.js';

/** In place of the moment of an outer scope that does not judge the value. */
export const EXEMPT = 'f'.repeat(MOMENT_LENGTH);

const COLON = 0x3a;
/** A refused scope is tried again after this time, since a user's prefixes can change. */
const REFUSAL_MS = 10_000;
const REFUSALS_MAX = 1_000;

/** Calls in a row tend to be in one namespace. */
let last = { scope: '', outer: [] as readonly string[] };

/** The outermost first. */
export function outerScopesOf(scope: string): readonly string[] {
  if (scope === last.scope) return last.outer;
  const outer: string[] = [];
  for (let end = 0; end < scope.length; end++) {
    if (end === 0 || scope.charCodeAt(end - 1) === COLON) outer.push(scope.slice(0, end));
  }
  last = { scope, outer };
  return outer;
}

/** In the order of a value's moments. */
export const scopesOf = (scope: string): string[] => [scope, ...outerScopesOf(scope)];

/** The moment of the scope with this index in `scopesOf`. Clients up to 0.7.0 store only the first. */
export const momentAt = (moments: string, index: number): string =>
  moments.slice(index * MOMENT_LENGTH, (index + 1) * MOMENT_LENGTH) || EXEMPT;

/** The value's moment in its own scope or an outer one. Undefined if it is exempt. */
export function momentIn({ scope: own, moments }: Pick<Tagging, 'scope' | 'moments'>, scope: string) {
  if (scope.length === own.length) return moments.length === MOMENT_LENGTH ? moments : momentAt(moments, 0);
  let index = 1;
  for (let at = 0; at < scope.length; at++) if (scope.charCodeAt(at) === COLON) index++;
  const moment = momentAt(moments, index);
  return moment === EXEMPT ? undefined : moment;
}

export const isRefusal = (error: unknown): boolean => error instanceof HengeError && error.code === 'REFUSED';

/** The scopes that this client's user may not read, so that it does not ask for them with every call. */
export class RefusedScopes {
  readonly #until = new Map<string, number>();

  constructor(private readonly clock: { readonly now: number }) {}

  has(scope: string): boolean {
    return this.#until.size > 0 && (this.#until.get(scope) ?? Number.NEGATIVE_INFINITY) > this.clock.now;
  }

  add(scope: string, forMs = REFUSAL_MS): void {
    if (this.#until.size >= REFUSALS_MAX) this.#until.clear();
    this.#until.set(scope, this.clock.now + forMs);
  }
}
