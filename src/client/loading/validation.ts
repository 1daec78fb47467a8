/**
 * The option `validate`. The cache holds what the loader returned, and each caller checks that for itself. So a schema
 * that transforms sees the same input at a hit and at a miss, and releases with different schemas can share a key.
 */

import { reasonOf } from '../../protocol/failure.js';
import { shown } from '../base/arguments.js';
import { HengeError, wrongArgument } from '../base/errors.js';
import type { Key } from '../base/key.js';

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

type Validator = StandardSchema | ((value: never) => unknown);

interface Issue {
  readonly message: string;
  readonly path?: readonly (PropertyKey | { readonly key: PropertyKey })[] | undefined;
}

/** The value for the caller, or why there is none. */
export type Validation = { readonly output: unknown } | { readonly reason: string; readonly cause?: unknown };

/** @throws HengeError INVALID_ARGUMENT */
export function checkValidator(given: Validator): void {
  if (typeof given === 'function' || typeof given?.['~standard']?.validate === 'function') return;
  throw wrongArgument(`validate must be a function or a Standard Schema, not ${shown(given)}`);
}

/** Never rejects: a predicate may well throw on a value of another shape. Undefined is no value, and passes. */
export async function validate(validator: Validator, value: unknown): Promise<Validation> {
  if (value === undefined) return { output: value };
  try {
    // Some libraries' schemas are functions too.
    if (!('~standard' in validator))
      return (await validator(value as never)) ? { output: value } : { reason: 'the function did not return true' };
    const result = (await validator['~standard'].validate(value)) as { value?: unknown; issues?: readonly Issue[] };
    return result.issues ? { reason: describe(result.issues[0]), cause: result.issues } : { output: result.value };
  } catch (cause) {
    return { reason: reasonOf(cause), cause };
  }
}

/** The output for a loaded value. Rejects with INVALID_VALUE. */
export async function validateLoaded(validator: Validator, value: unknown, key: Key): Promise<unknown> {
  const result = await validate(validator, value);
  if ('output' in result) return result.output;
  const { reason, cause } = result;
  throw new HengeError('INVALID_VALUE', `the loaded value does not pass validate: ${reason}`, { key, cause });
}

function describe(issue: Issue | undefined): string {
  const path = Array.from(issue?.path ?? [], (part) => String(typeof part === 'object' ? part.key : part)).join('.');
  return path === '' ? reasonOf(issue) : `${path}: ${reasonOf(issue)}`;
}
