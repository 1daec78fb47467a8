/**
 * Reads the output of `redis-cli monitor`, from Redis or Valkey:
 *
 *     1700000000.123456 [0 127.0.0.1:50000] "SET" "user:7" "caf\xc3\xa9" "EX" "60"
 *
 * The server escapes each byte in one way, so keys are compared as they are written. The commands of a script have
 * lines of their own. A capture holds passwords and values, so no message quotes more than a command's name.
 */
import { linesIn } from './input.js';
import { Omissions, type Request, type TextReader } from './request.js';
import { checkSize } from './trace-csv.js';

/** Not anchored: `nc` and the logs of containers put text before it. The client may be `lua` or `[::1]:50000`. */
const START = /(\d{9,10}\.\d{1,6})\s+\[(\d+)\s[^"\n]{1,200}?\]\s+(?=\\?")/;

/** The capture of an idle server is only its `OK`. */
export const isRedisMonitor = (text: string): boolean => START.test(text) || text.trim() === 'OK';

/** Gives requests whose ids lack the database. `nowMs` is the time of the line. */
type Translate = (args: readonly string[], nowMs: number) => Request[];

/** The options that set an expiry, and the TTL that each gives. */
const EXPIRIES = new Map<string, (number: number, nowMs: number) => number>([
  ['EX', (seconds) => seconds * 1_000],
  ['PX', (ms) => ms],
  ['EXAT', (seconds, nowMs) => seconds * 1_000 - nowMs],
  ['PXAT', (ms, nowMs) => ms - nowMs],
]);

const get: Translate = ([id = '']) => [{ id, kind: 'get' }];
const remove: Translate = (ids) => ids.map((id) => ({ id, kind: 'delete' }));
const increment: Translate = ([id = '']) => [{ id, kind: 'increment' }];
const touch: Translate = ([id = '', ...options], nowMs) => expiring({ id, kind: 'touch' }, options, nowMs);
const set: Translate = ([id = '', value = '', ...options], nowMs) => [
  ...(options.some((option) => /^get$/i.test(option)) ? get([id], nowMs) : []),
  ...expiring({ id, kind: 'set', size: bytesIn(value) }, options, nowMs),
];
const setMany: Translate = (args, nowMs) =>
  args.flatMap((value, at) => (at % 2 === 1 ? set([args[at - 1] ?? '', value], nowMs) : []));
const setWith =
  (option: string): Translate =>
  ([id = '', ttl = '', value = ''], nowMs) =>
    set([id, value, option, ttl], nowMs);
const expireWith =
  (option: string): Translate =>
  ([id = '', ttl = ''], nowMs) =>
    touch([id, option, ttl], nowMs);

/** Each command with the least number of its arguments. */
const COMMANDS: Readonly<Record<string, readonly [number, Translate]>> = {
  GET: [1, get],
  MGET: [1, (ids) => ids.map((id, at) => ({ id, kind: 'getMany', isSameCall: at > 0 }))],
  GETEX: [1, (args, nowMs) => [...get(args, nowMs), ...(args.length > 1 ? touch(args, nowMs) : [])]],
  GETDEL: [1, (args, nowMs) => [...get(args, nowMs), ...remove(args, nowMs)]],
  GETSET: [2, (args, nowMs) => set([...args, 'GET'], nowMs)],
  SET: [2, set],
  SETNX: [2, set],
  SETEX: [3, setWith('EX')],
  PSETEX: [3, setWith('PX')],
  MSET: [2, setMany],
  MSETNX: [2, setMany],
  DEL: [1, remove],
  UNLINK: [1, remove],
  EXPIRE: [2, expireWith('EX')],
  PEXPIRE: [2, expireWith('PX')],
  EXPIREAT: [2, expireWith('EXAT')],
  PEXPIREAT: [2, expireWith('PXAT')],
  PERSIST: [1, touch],
  INCR: [1, increment],
  DECR: [1, increment],
  INCRBY: [2, increment],
  DECRBY: [2, increment],
  INCRBYFLOAT: [2, increment],
};

/** These keep up a connection, and are no part of the load. */
const UPKEEP = new Set(['AUTH', 'CLIENT', 'HELLO', 'PING', 'QUIT', 'SELECT']);

export function redisMonitorReader(hasSizes: boolean, sizeMax: number | undefined): TextReader {
  const omissions = new Omissions();
  const requestsOf = (text: string, line: number): Request[] | undefined => {
    const start = START.exec(text);
    const [word, ...args] = (start && wordsOf(text, start.index + start[0].length)) ?? [];
    if (!start || word === undefined) return undefined;
    const name = word.toUpperCase();
    const [argsMin = 0, translate] = COMMANDS[name] ?? [];
    if (args.length < argsMin) return undefined;
    if (UPKEEP.has(name)) return [];
    if (name.startsWith('FLUSH')) omissions.add('flushes, after which reads missed that hit in a replay');
    const atMs = Math.floor(Number(start[1]) * 1_000);
    const requests = translate?.(args, atMs) ?? [];
    if (requests.length === 0) omissions.skip(name);
    else if (isConditional(name, args))
      omissions.add('writes that are replayed without their NX, XX or other condition');
    omissions.extraCalls += Math.max(0, requests.filter(({ isSameCall }) => !isSameCall).length - 1);
    return requests.map(({ id, kind, size, ttlMs, isSameCall = false }) => {
      if (hasSizes) checkSize(line, size, sizeMax);
      return { id: `${start[2]} ${id}`, kind, size: hasSizes ? size : undefined, ttlMs, atMs, isSameCall };
    });
  };
  return {
    columns: `keys, operations${hasSizes ? ', sizes' : ''} and TTLs from the output of redis-cli monitor`,
    warnings: [],
    omissions,
    *read(piece) {
      for (const { text, line } of linesIn(piece)) {
        const requests = requestsOf(text, line);
        if (requests) yield* requests;
        else if (!/^\+?OK$/.test(text)) omissions.unreadable(line);
      }
    },
  };
}

const isConditional = (name: string, args: readonly string[]): boolean =>
  name.endsWith('NX') || (/^SET$|EXPIRE/.test(name) && args.slice(2).some((arg) => /^(nx|xx|gt|lt|if\w+)$/i.test(arg)));

/** An expiry in the past deletes the key. Empty if Redis refuses the expiry. */
function expiring(request: Request, options: readonly string[], nowMs: number): Request[] {
  for (const [at, option] of options.entries()) {
    const number = Number(options[at + 1]);
    const ttlMs = EXPIRIES.get(option.toUpperCase())?.(number, nowMs);
    if (ttlMs === undefined) continue;
    if (!Number.isInteger(number) || (request.kind === 'set' && number <= 0)) return [];
    return [ttlMs > 0 ? { ...request, ttlMs } : { id: request.id, kind: 'delete' }];
  }
  return [request];
}

/** The quoted words, still escaped. Undefined if the line is cut. A pattern would overflow the stack on long values. */
function wordsOf(text: string, from: number): string[] | undefined {
  const words: string[] = [];
  for (let at = from; at < text.length; at++) {
    if (text[at] === ' ' || text[at] === '\t') continue;
    if (text[at] !== '"') return undefined;
    const start = ++at;
    while (at < text.length && text[at] !== '"') at += text[at] === '\\' ? 2 : 1;
    if (at >= text.length) return undefined;
    words.push(text.slice(start, at));
  }
  return words;
}

function bytesIn(word: string): number {
  let bytes = 0;
  for (let at = 0; at < word.length; bytes++) at += word[at] !== '\\' ? 1 : word[at + 1] === 'x' ? 4 : 2;
  return bytes;
}
