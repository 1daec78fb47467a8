/** Converts values for the command line: stored values to printed text, and typed text to values. */
import { toJson } from '../formats/json.js';
import { UsageError } from './command.js';

/** How a typed text becomes a value. */
export const VALUE_TYPES = ['string', 'bytes', 'json', 'number'] as const;
export type ValueType = (typeof VALUE_TYPES)[number];

/** Strings and bytes as they are; anything else as JSON. */
export function printable(value: unknown): string | Uint8Array {
  if (typeof value === 'string' || value instanceof Uint8Array) return value;
  return toJson(value);
}

/** The value to store for input that was typed or read. Throws a UsageError if the input does not fit the type. */
export function valueFrom(input: Buffer, type: ValueType): unknown {
  if (type === 'bytes') return input;
  const text = input.toString('utf8');
  if (type === 'string') return text;
  if (type === 'number') {
    const number = Number(text);
    if (text.trim() === '' || !Number.isFinite(number)) throw new UsageError(`'${text.trim()}' is not a number.`);
    return number;
  }
  try {
    return JSON.parse(text) as unknown;
  } catch (error) {
    throw new UsageError(`The value is not JSON: ${(error as Error).message}.`);
  }
}
