/** What the option `validate` accepts. */
import { shown } from '../base/arguments.js';
import { wrongArgument } from '../base/errors.js';

/** A schema of zod, valibot or another library that follows version 1 of https://standardschema.dev. */
export interface StandardSchema<Output = unknown> {
  /** The part that all such libraries have in common. */
  readonly '~standard': {
    readonly validate: (value: unknown) => unknown;
    readonly types?: { readonly output: Output } | undefined;
  };
}

/** A check that also gives the value's type. */
export type TypeCheck<T, Loaded = unknown> = StandardSchema<T> | ((value: Loaded) => value is Loaded & T);

export type Validator = StandardSchema | ((value: never) => unknown);

/** @throws HengeError INVALID_ARGUMENT */
export function checkValidator(given: Validator): void {
  if (typeof given === 'function' || typeof given?.['~standard']?.validate === 'function') return;
  throw wrongArgument(`validate must be a function or a Standard Schema, not ${shown(given)}`);
}
