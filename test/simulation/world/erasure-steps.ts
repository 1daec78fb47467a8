/**
 * Every operation that writes or deletes one key, on both ports, and what it does to the key's tokens. A key's first
 * step makes it, and its next step changes or deletes it (erasure-workload.ts).
 */
import type { AckLevel, Henge } from '../../../src/client/index.js';

export interface Outcome {
  /** The token that the key has afterwards. `$new`: the one that the step was given. */
  readonly adds?: string;
  /** The step removes the tokens before it. */
  readonly erases?: true;
}

export interface HengeStep extends Outcome {
  readonly name: string;
  /** Resolves to false or undefined if the step's condition did not hold. */
  readonly run: (henge: Henge, key: string, value: string, options: { ack: AckLevel }) => Promise<unknown>;
}

export interface RedisStep extends Outcome {
  /** `$key`, `$new` and `$old` stand for the key and its values, and `$other` for a key that is not there yet. */
  readonly words: string;
  readonly isHash?: true;
  /** The reply 0, null or an empty list says that the step found no key, or that its target exists. */
  readonly isConditional?: true;
  /** The step puts the key's token under `$other`, or under `$key` in the next database. */
  readonly copiesTo?: 'other' | 'database';
  /** The step deletes `$other` if it finds no key, as Redis does with the destination of an empty result. */
  readonly deletesTargetIfEmpty?: true;
}

const REPLACES = { adds: '$new', erases: true } as const;
const DELETES = { erases: true } as const;
const always = (call: Promise<unknown>): Promise<true> => call.then(() => true);

export const APPEND: HengeStep = {
  name: 'append',
  adds: '$new',
  run: (henge, key, value, options) => henge.append(key, value, options),
};

export const HENGE_FIRST: readonly HengeStep[] = [
  APPEND,
  { name: 'set', ...REPLACES, run: (henge, key, value, options) => always(henge.set(key, value, options)) },
  {
    name: 'set ifAbsent',
    adds: '$new',
    run: (henge, key, value, options) => henge.set(key, value, { ...options, ifAbsent: true, ttl: '1h' }),
  },
  {
    name: 'setMany',
    ...REPLACES,
    run: (henge, key, value, options) => always(henge.setMany([[key, value]], options)),
  },
  { name: 'increment', adds: '1', run: (henge, key, _, options) => henge.increment(key, 1, options) },
];

export const HENGE_NEXT: readonly HengeStep[] = [
  { name: 'set', ...REPLACES, run: (henge, key, value, options) => always(henge.set(key, value, options)) },
  { name: 'touch', run: (henge, key, _, options) => henge.touch(key, '1h', options) },
  { name: 'delete', ...DELETES, run: (henge, key, _, options) => always(henge.delete(key, options)) },
  { name: 'deleteMany', ...DELETES, run: (henge, key, _, options) => always(henge.deleteMany([key], options)) },
  { name: 'take', ...DELETES, run: (henge, key, _, options) => henge.take(key, options) },
];

export const REDIS_FIRST: readonly RedisStep[] = [
  ...['SET $key $new', 'SETEX $key 3600 $new', 'PSETEX $key 3600000 $new', 'MSET $key $new'].map((words) => ({
    words,
    ...REPLACES,
  })),
  ...['SETNX $key $new', 'MSETNX $key $new', 'APPEND $key $new', 'SETRANGE $key 0 $new'].map((words) => ({
    words,
    adds: '$new',
  })),
  ...['INCR $key', 'INCRBY $key 1', 'DECRBY $key -1', 'INCRBYFLOAT $key 1'].map((words) => ({ words, adds: '1' })),
  { words: 'DECR $key', adds: '-1' },
  ...['HSET', 'HMSET', 'HSETNX', 'HINCRBY', 'HINCRBYFLOAT'].map(
    (name): RedisStep => ({ words: `${name} $key $new 1`, adds: '$new', isHash: true }),
  ),
];

export const REDIS_NEXT: readonly RedisStep[] = [
  { words: 'GETSET $key $new', ...REPLACES },
  ...['GETEX $key EX 3600', 'EXPIRE $key 3600'].map((words): RedisStep => ({ words, isConditional: true })),
  { words: 'PERSIST $key' },
  ...['DEL $key', 'UNLINK $key', 'GETDEL $key', 'DELEX $key IFEQ $old']
    .concat('PEXPIRE $key -1', 'EXPIREAT $key 1', 'PEXPIREAT $key 1')
    .map((words): RedisStep => ({ words, ...DELETES, isConditional: true })),
  { words: 'HDEL $key $old', ...DELETES, isHash: true, isConditional: true },
  { words: 'DEL $key', ...DELETES, isHash: true, isConditional: true },
  { words: 'RENAME $key $other', ...DELETES, copiesTo: 'other' },
  { words: 'RENAMENX $key $other', ...DELETES, copiesTo: 'other', isConditional: true },
  { words: 'COPY $key $other', copiesTo: 'other', isConditional: true },
  { words: 'MOVE $key $database', ...DELETES, copiesTo: 'database', isConditional: true },
];

/** These end a string within some milliseconds. Only ../evictions.ts waits for that. */
export const REDIS_SHORTENING: readonly RedisStep[] = [
  ...['PEXPIRE $key 20', 'PEXPIRE $key 20 NX', 'EXPIRE $key 0 LT', 'GETEX $key PX 20', 'GETEX $key PXAT 1'],
  ...['SET $key $old XX PX 20', 'MULTI; EXISTS $key; PEXPIRE $key 20; EXEC'],
].map((words) => ({ words, ...DELETES }));

/** These take the place of every second hash. */
export const SORTED_FIRST: readonly RedisStep[] = ['ZADD', 'ZINCRBY'].map((name) => ({
  words: `${name} $key 1 $new`,
  adds: '$new',
}));

export const SORTED_NEXT: readonly RedisStep[] = [
  ...['ZREM $key $old', 'ZREMRANGEBYRANK $key 0 -1', 'ZREMRANGEBYSCORE $key 0 9', 'ZREMRANGEBYLEX $key - +'],
  ...['ZPOPMIN $key', 'ZPOPMAX $key'],
].map((words) => ({ words, ...DELETES, isConditional: true }));

/** This takes the place of every fourth hash. */
export const SET_FIRST: RedisStep = { words: 'SADD $key $new', adds: '$new' };

export const SET_NEXT: readonly RedisStep[] = [
  ...['SREM $key $old', 'SPOP $key'].map((words): RedisStep => ({ words, ...DELETES, isConditional: true })),
  { words: 'SDIFFSTORE $key $key $key', ...DELETES },
  { words: 'SMOVE $key $other $old', ...DELETES, copiesTo: 'other', isConditional: true },
  { words: 'SUNIONSTORE $other $key', copiesTo: 'other', isConditional: true, deletesTargetIfEmpty: true },
  { words: 'SINTERSTORE $other $key', copiesTo: 'other', isConditional: true, deletesTargetIfEmpty: true },
];
