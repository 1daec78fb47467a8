/**
 * The option `validate`. The cache holds what the loader returned, and each caller checks that for itself. So a schema
 * that transforms sees the same input at a hit and at a miss, and releases with different schemas can share a key.
 *
 * A validator may edit its input, so it never gets a value that is stored or shared afterwards.
 */

import { reasonOf } from '../../protocol/failure.js';
import { abortable } from '../base/abort.js';
import { HengeError } from '../base/errors.js';
import { limitAppTime } from '../base/timers.js';
import type { GetOrSetManyOptions, LoadSettings, Task } from './options.js';
import type { Validator } from './validator.js';

interface Issue {
  readonly message: string;
  readonly path?: readonly (PropertyKey | { readonly key: PropertyKey })[] | undefined;
}

/** The value for the caller, or why there is none. */
export type Validation = { readonly output: unknown } | { readonly reason: string; readonly cause?: unknown };

/** The time that a validator may take, and what may end the wait for it sooner. */
interface Limit {
  readonly ms: number;
  readonly source?: { readonly signal: AbortSignal };
}

/** For a value from the cache. Rejects with LOAD_DEADLINE. */
export function validate({ options }: Task, value: unknown, settings: LoadSettings): Promise<Validation> {
  const ms = options.loadDeadlineMs ?? settings.loadDeadlineMs;
  return check(options, value, { ms });
}

/** The output for a decoded copy of a loaded value. Rejects with INVALID_VALUE or LOAD_DEADLINE. */
export async function validateLoaded({ options, key }: Task, value: unknown, limit: Limit): Promise<unknown> {
  const result = await check(options, value, limit);
  if ('output' in result) return result.output;
  const message = `the loaded value does not pass validate, which gets it as a read would: ${result.reason}`;
  throw new HengeError('INVALID_VALUE', message, { key, cause: result.cause });
}

/** A predicate may well throw on a value of another shape. Undefined is no value, and passes. Rejects at the limit. */
async function check(options: GetOrSetManyOptions, value: unknown, limit: Limit): Promise<Validation> {
  const validator = options.validate as Validator;
  if (value === undefined) return { output: value };
  const thrown = (cause: unknown): Validation => ({ reason: reasonOf(cause), cause });
  const judge = (result: unknown): Validation => {
    if (!('~standard' in validator)) return result ? { output: value } : { reason: 'the function did not return true' };
    const { issues, value: output } = result as { value?: unknown; issues?: readonly Issue[] };
    return issues ? { reason: describe(issues[0]), cause: issues } : { output };
  };
  let result: unknown;
  try {
    // Some libraries' schemas are functions too.
    result = '~standard' in validator ? validator['~standard'].validate(value) : validator(value as never);
    if (typeof (result as Partial<PromiseLike<unknown>> | undefined)?.then !== 'function') return judge(result);
  } catch (cause) {
    return thrown(cause);
  }
  return within(Promise.resolve(result).then(judge).catch(thrown), limit);
}

function within(checked: Promise<Validation>, { ms, source }: Limit): Promise<Validation> {
  const { promise: limited, resolve, reject } = Promise.withResolvers<Validation>();
  const giveUp = (): void => reject(new HengeError('LOAD_DEADLINE', 'validate did not end within loadDeadlineMs'));
  const cancel = limitAppTime(giveUp, ms);
  void checked.then(resolve);
  return (source === undefined ? limited : abortable(limited, source.signal)).finally(cancel);
}

function describe(issue: Issue | undefined): string {
  const path = Array.from(issue?.path ?? [], (part) => String(typeof part === 'object' ? part.key : part)).join('.');
  return path === '' ? reasonOf(issue) : `${path}: ${reasonOf(issue)}`;
}
