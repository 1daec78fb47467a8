/**
 * The mark that `henge registry move` puts on a record to keep nodes out of a registry (registry/migrations/move.ts).
 *
 * A marked record has a sentence as its format. Releases that know formats refuse the record and print that sentence.
 * For those that do not, one field gets a value that they refuse; the mark keeps the true one.
 */
import { z } from 'zod';
import type { RegistryRecord } from '../../cluster/index.js';
import { ConfigError } from '../config/config.js';

const Move = z.object({
  /** The same in both registries. */
  id: z.string(),
  side: z.enum(['source', 'target']),
  /** Location of the other registry, without passwords. */
  other: z.string(),
});
export type Move = Readonly<z.infer<typeof Move>>;

const Marked = z.looseObject({ format: z.string(), move: Move, hidden: z.record(z.string(), z.unknown()) });

/** No secret has this fingerprint. A running node ends when it sees a cluster id that sorts before its own. */
const REFUSED = { config: { secretFingerprint: 'moved' }, topology: { cluster: '' } } as const;

export function withMark(key: keyof typeof REFUSED, value: Readonly<Record<string, unknown>>, move: Move): object {
  const hidden = Object.fromEntries(Object.keys(REFUSED[key]).map((field) => [field, value[field]]));
  const format = move.side === 'source' ? `moved to ${move.other}` : `unfinished move from ${move.other}`;
  return { ...value, ...REFUSED[key], format, move, hidden };
}

/** Reading a marked record fails with this error. */
export class MovedError extends ConfigError {
  private constructor(
    message: string,
    readonly move: Move,
    /** The record as it is without the mark. */
    readonly record: RegistryRecord,
  ) {
    super(message);
  }

  /** Undefined: the record has no mark. */
  static of(record: RegistryRecord, location: string): MovedError | undefined {
    if (record.key !== 'config' && record.key !== 'topology') return undefined;
    const { data } = Marked.safeParse(record.value);
    if (data === undefined) return undefined;
    const { format: _, move, hidden, ...fields } = data;
    const message =
      move.side === 'source'
        ? `the cluster in ${location} has moved: start its nodes with --registry ${move.other}`
        : `the move of a cluster to ${location} is unfinished: run henge registry move ${move.other} ${location}`;
    return new MovedError(message, move, { ...record, value: { ...fields, ...hidden } });
  }
}
