/**
 * Finds the sessions of connect-redis and the entries of @keyv/redis, and names the keys under which `henge/session`
 * and `henge/keyv` read them. Their texts stay as they are: the frameworks parse them.
 *
 * The adapter's key is an *alias* of the source's key, and has an entry of its own in the ledger. The entry's name has
 * both names, so a later run with other options still updates and deletes what this one wrote.
 */
import { nameOf, type SourceKey } from './selection.js';

export interface AdapterOptions {
  readonly decode?: boolean;
  /** Each is `PREFIX` or `PREFIX=NAME`. */
  readonly sessions?: readonly string[];
  /** Each is `NAMESPACE` or `PREFIX=NAMESPACE`. */
  readonly keyv?: readonly string[];
}

/** Keys that begin with `from` belong under `to`, if their value fits. */
interface Rule {
  readonly from: string;
  readonly to: string;
  readonly fits: (bytes: Buffer) => boolean;
  /** No option has named the prefix, so an app may read the key by its own name too. */
  readonly isGuess: boolean;
}

/** No key that is copied contains this: see `flawOf`. */
const JOINT = '\0henge:as:';
/** Both names must fit into one of the ledger. */
const NAME_BYTES_MAX = 30_000;
/** Values that are parsed only to find a hint, and hints that are given. */
const INSPECTIONS_MAX = 1_000;
const HINTS_MAX = 4;

export class AdapterKeys {
  readonly #rules: readonly Rule[];
  readonly #isGuessing: boolean;
  readonly #hinted = new Set<string>();
  #inspections = 0;

  /** Only the keys of `database` get aliases: the adapters have one database, and apps must not share sessions. */
  constructor(
    { decode = false, sessions = [], keyv = [] }: AdapterOptions,
    private readonly database: number,
    private readonly warn: (sentence: string) => void,
  ) {
    const rules = [...sessions.map(sessionRuleOf), ...keyv.flatMap(keyvRulesOf)];
    this.#rules = rules.sort((a, b) => b.from.length - a.from.length);
    this.#isGuessing = decode;
  }

  /** The key, and the alias that it has if its value fits. Hot path. */
  withAlias(key: SourceKey): SourceKey[] {
    const rule = this.#ruleOf(key);
    if (rule === undefined || (rule.from === rule.to && key.database === 0)) return [key];
    return [key, { database: key.database, name: key.name + JOINT + rule.to + key.name.slice(rule.from.length) }];
  }

  /** The keys of the source that an adapter's key in Henge could be the alias of. */
  originsOf({ database, name }: SourceKey): SourceKey[] {
    if (database !== 0) return [];
    const [to, namespace = 'keyv'] = (this.#isGuessing && /^keyv(?:\/([^:]*))?:/.exec(name)) || [];
    const guessed =
      to === undefined
        ? []
        : layoutsOf(namespace.replace(/%25|%3A/g, decodeURIComponent)).map((from) => ({ from, to }));
    return [...this.#rules, ...guessed]
      .filter((rule) => name.startsWith(rule.to))
      .map((rule) => ({ database: this.database, name: rule.from + name.slice(rule.to.length) }));
  }

  /**
   * What a key or an alias holds in Henge: the `usual` copy, the `text` without decoding, or `nothing`.
   * `bytes`: undefined if the source has no string.
   */
  formOf(key: SourceKey, bytes: Buffer | undefined): 'usual' | 'text' | 'nothing' {
    const origin = originOf(key);
    if (bytes === undefined) return origin === key ? 'usual' : 'nothing';
    const rule = this.#ruleOf(origin);
    if (origin !== key) return rule === undefined || rule.fits(bytes) ? 'text' : 'nothing';
    if (!rule?.fits(bytes)) {
      this.#hint(key, bytes);
      return 'usual';
    }
    if (rule.from === rule.to && key.database === 0) return 'text';
    return rule.isGuess ? 'usual' : 'nothing';
  }

  #ruleOf({ database, name }: SourceKey): Rule | undefined {
    if (this.#rules.length === 0 && !this.#isGuessing) return undefined;
    if (database !== this.database || name.length > NAME_BYTES_MAX || name.includes('\0henge:')) return undefined;
    const named = this.#rules.find(({ from }) => name.startsWith(from));
    // The empty prefix takes only what no other rule does.
    return named?.from || !this.#isGuessing ? named : (guessOf(name) ?? named);
  }

  #hint({ database, name }: SourceKey, bytes: Buffer): void {
    if (bytes[0] !== OPENING || this.#hinted.size === HINTS_MAX || this.#inspections === INSPECTIONS_MAX) return;
    const field = /^\{"(cookie|value)":/.exec(bytes.toString('latin1', 0, 10))?.[1];
    if (field === undefined || (database === 0 && /^(session|keyv)(\/|:[^:])/.test(name))) return;
    const isOfSession = field === 'cookie';
    const word = isOfSession ? name.slice(0, name.lastIndexOf(':') + 1) || undefined : namespaceIn(name);
    const unknown = isOfSession ? '' : " and their namespace, or --keyv '' if they have none";
    const value = word === undefined ? unknown : ` '${Buffer.from(word, 'latin1')}'`;
    const where = database === this.database ? '' : `, and /${database} in the source's URL`;
    const advice = `--${isOfSession ? 'sessions' : 'keyv'}${value}${where}`;
    if (this.#hinted.has(advice)) return;
    this.#inspections++;
    if (!(isOfSession ? isSession : isEntry)(bytes)) return;
    this.#hinted.add(advice);
    const [what, adapter] = isOfSession ? ['sessions', 'henge/session'] : ["Keyv's entries", 'henge/keyv'];
    this.warn(`Some keys look like ${what}. If the app changes to ${adapter}, import them with ${advice}.`);
  }
}

/** The source's key of an alias. Any other key is returned as it is. Hot path. */
export function originOf(key: SourceKey): SourceKey {
  const at = key.name.indexOf(JOINT);
  return at < 0 ? key : { database: key.database, name: key.name.slice(0, at) };
}

/** The adapter's key of an alias. Any other key is returned as it is. Hot path. */
export function destinationOf(key: SourceKey): SourceKey {
  const at = key.name.indexOf(JOINT);
  return at < 0 ? key : { database: 0, name: key.name.slice(at + JOINT.length) };
}

function sessionRuleOf(option: string): Rule {
  const [prefix, name] = partsOf(option);
  const to = name ? `session/${encodeURIComponent(name)}:` : 'session:';
  return { from: nameOf(Buffer.from(prefix)), to, fits: isSession, isGuess: false };
}

function keyvRulesOf(option: string): Rule[] {
  const [first, namespace] = partsOf(nameOf(Buffer.from(option)));
  const to = keyvPrefixOf(namespace ?? first);
  return (namespace === undefined && first !== '' ? layoutsOf(first) : [first]).map((from) => {
    // Under a prefix that only Keyv uses, a value may be compressed or have another serializer.
    const mayBeShared = from === '' || from === `${first}:`;
    return { from, to, fits: mayBeShared ? isEntry : () => true, isGuess: false };
  });
}

function partsOf(option: string): [string, string | undefined] {
  const at = option.lastIndexOf('=');
  return at < 0 ? [option, undefined] : [option.slice(0, at), option.slice(at + 1)];
}

/** The prefixes that @keyv/redis gives the keys of a namespace, the longest first. */
function layoutsOf(namespace: string): string[] {
  return [
    // Versions 2 and 3 with `useRedisSets: false`.
    `sets:namespace:${namespace}:${namespace}:`,
    // Versions 4 and 5: both the store and Keyv add the namespace.
    `${namespace}::${namespace}:`,
    // Their `createKeyv`, and version 6.
    `${namespace}::`,
    // Versions 2 and 3.
    `${namespace}:`,
  ];
}

/** As `namespaceOf` in src/adapters/base/library-items.ts. */
const keyvPrefixOf = (namespace: string): string =>
  namespace === '' || namespace === 'keyv' ? 'keyv:' : `keyv/${namespace.replace(/[%:]/g, encodeURIComponent)}:`;

/** Keyv's namespace, if the name tells it. */
function namespaceIn(name: string): string | undefined {
  const match = /^(?:sets:namespace:(.{1,200}?):\1:|(keyv):|(.{1,200}?)::)/s.exec(name);
  return match?.[1] ?? match?.[2] ?? match?.[3];
}

/** The rule for a name in a library's default layout, or in an adapter's own. */
function guessOf(name: string): Rule | undefined {
  if (name.startsWith('sess:')) return { from: 'sess:', to: 'session:', fits: isSession, isGuess: true };
  if (/^session[:/]/.test(name)) return { from: 'session', to: 'session', fits: isSession, isGuess: true };
  if (name.startsWith('keyv/')) return { from: 'keyv/', to: 'keyv/', fits: isEntry, isGuess: true };
  const namespace = namespaceIn(name);
  if (namespace === undefined) return undefined;
  const from = layoutsOf(namespace).find((layout) => name.startsWith(layout)) as string;
  return { from, to: keyvPrefixOf(namespace), fits: isEntry, isGuess: true };
}

const OPENING = '{'.charCodeAt(0);

function objectOf(bytes: Buffer): Record<string, unknown> | undefined {
  try {
    return bytes[0] === OPENING ? JSON.parse(bytes.toString()) : undefined;
  } catch {
    // It is not JSON.
    return undefined;
  }
}

/** As Express and Fastify store it. */
export const isSession = (bytes: Buffer): boolean =>
  bytes[0] === OPENING && bytes.includes('"cookie"') && objectOf(bytes)?.cookie instanceof Object;

/** Whether `henge/session` reads the key, if it is stored as a text. */
export const isOfSessionStore = (key: SourceKey): boolean => /^session[:/]/.test(destinationOf(key).name);

function isEntry(bytes: Buffer): boolean {
  const fields = Object.keys(objectOf(bytes) ?? {});
  return fields.includes('value') && fields.every((field) => field === 'value' || field === 'expires');
}
