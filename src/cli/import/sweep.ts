/**
 * The last step of --purge-conflicts: deletes the keys that only Henge has. Redis reports no delete of a key that it
 * lacks, so an app on Redis may have invalidated any of them unseen. Sessions stay, and so do keys that are older than
 * the import: no app had switched by then. Other apps may share the cluster, so without --match a key also stays unless
 * the source has had one with the same first word.
 */
import { type Henge, HengeError } from '../../client/index.js';
import { Failure } from '../command.js';
import { type AdapterKeys, destinationOf, originOf } from './adapter-keys.js';
import { keyOfStored, PREFIXES, storedNameOf } from './items.js';
import { Ledger, type LedgerEntry, millisecondsOf } from './ledger.js';
import { nameOf, type Selection, type SourceKey, wireOf } from './selection.js';
import type { SessionKeys } from './session-keys.js';
import { CONFLICT, type Tally } from './tally.js';
import { retrying, type Target } from './target.js';

export interface SweepParts {
  readonly cluster: Henge;
  readonly target: Target;
  readonly ledger: Ledger;
  readonly sessionKeys: SessionKeys;
  /** The start of the import's first run, in milliseconds since 1970. */
  readonly startedAt: number;
  readonly isDryRun: boolean;
  readonly retryMs: number;
}

/** The run whose pass has just compared all keys of the source. */
interface Scope {
  readonly selection: Selection;
  readonly adapterKeys: AdapterKeys;
  readonly tally: Tally;
  readonly pass: number;
  readonly stop: AbortSignal | undefined;
  warn(sentence: string): void;
}

/** Values that are in memory together. */
const BATCH_KEYS_MAX = 128;
/** A scan without a prefix leaves out the databases from 1 on, whose keys begin with this byte. */
const DATABASE_MARK = '\xff';
const LIMITED =
  "Henge's user may not list all keys. Keys that only Henge has may be stale, and are purged only under a --match " +
  "that begins with one of the user's prefixes.";
const OLDER =
  'Some keys that only Henge has are older than the first run with this state file, and are not purged. If they ' +
  'belong to an app that switched, they may be stale: find them with henge scan, and remove them with henge delete.';
const EXAMPLES_MAX = 5;

const firstWordOf = ({ database, name }: SourceKey): SourceKey => ({
  database,
  name: /^\W*[a-z]*/i.exec(name)?.[0] ?? '',
});

const sparedWarning = (words: ReadonlySet<string>): string =>
  `New keys in Henge that are unlike those of the source are not purged, such as ` +
  `${Array.from(words, (word) => JSON.stringify(`${word}*`)).join(', ')}. If they belong to an app that switched, ` +
  'they may be stale: run --purge-conflicts again, and name them with --match.';

export class Sweep {
  /** Examples of the first words of keys that may be another app's. */
  readonly #spared = new Set<string>();

  constructor(private readonly parts: SweepParts) {}

  /** @throws HengeError, Failure */
  async run(scope: Scope): Promise<void> {
    const { done, firstWords } = this.#compared();
    const isOwn = (key: SourceKey): boolean =>
      scope.selection.hasPatterns ||
      [key, ...scope.adapterKeys.originsOf(key)].some((each) => firstWords.find(firstWordOf(each)) !== undefined);
    await retrying(this.parts.retryMs, async () => {
      const batch: SourceKey[] = [];
      const purge = () => Promise.all(batch.splice(0).map((key) => this.#purge(key, scope, done, isOwn(key))));
      for await (const key of this.#keysInHenge(scope)) {
        if (scope.stop?.aborted) throw new Failure('The import was interrupted.');
        if (this.#isCompared(this.parts.ledger.find(key)) || done.find(key) !== undefined) continue;
        const isSelected = [key, ...scope.adapterKeys.originsOf(key)].some((each) => scope.selection.has(each));
        if (isSelected && batch.push(key) === BATCH_KEYS_MAX) await purge();
      }
      await purge();
    });
    if (this.#spared.size > 0) scope.warn(sparedWarning(this.#spared));
  }

  async *#keysInHenge({ selection, warn }: Scope): AsyncGenerator<SourceKey> {
    if ((yield* this.#scan('')) && (yield* this.#scan(DATABASE_MARK))) return;
    warn(LIMITED);
    for (const database of ['', ...PREFIXES.slice(1)]) {
      for (const prefix of selection.prefixes) yield* this.#scan(database + prefix);
    }
  }

  /** Returns whether Henge's user may read the prefix. */
  async *#scan(prefix: string): AsyncGenerator<SourceKey, boolean> {
    const { cluster, target } = this.parts;
    try {
      for await (const name of cluster.scan({ prefix: wireOf(prefix), deadlineMs: target.deadlineMs })) {
        yield keyOfStored(nameOf(Buffer.from(name)));
      }
      return true;
    } catch (error) {
      if (error instanceof HengeError && error.code === 'REFUSED') return false;
      throw error;
    }
  }

  async #purge(key: SourceKey, { tally, pass, warn }: Scope, done: Ledger, isOwn: boolean): Promise<void> {
    const { target, ledger, sessionKeys, startedAt, isDryRun } = this.parts;
    const name = wireOf(storedNameOf(key));
    const held = await target.read(name);
    if (!held.isPresent || sessionKeys.has(key, held.bytes)) return;
    if (millisecondsOf(held.version) < startedAt) return warn(OLDER);
    if (!isOwn) {
      if (this.#spared.size < EXAMPLES_MAX) this.#spared.add(firstWordOf(key).name);
      return;
    }
    if (!isDryRun) await target.delete(name);
    // A scan may repeat a key.
    if (done.find(key) === undefined) tally.purged++;
    done.add(key);
    tally.record(ledger.add(key), CONFLICT, pass);
  }

  /** The aliases and first words of compared keys. Ledgers serve as sets, since there may be more than a Set holds. */
  #compared(): { readonly done: Ledger; readonly firstWords: Ledger } {
    const [{ ledger }, done, firstWords] = [this.parts, new Ledger(), new Ledger()];
    for (const entry of ledger.entries()) {
      const key = ledger.keyOf(entry);
      firstWords.add(firstWordOf(originOf(key)));
      if (destinationOf(key) !== key && this.#isCompared(entry)) done.add(destinationOf(key));
    }
    return { done, firstWords };
  }

  #isCompared(entry: LedgerEntry | undefined): boolean {
    return entry !== undefined && this.parts.ledger.passOf(entry) > 0 && !this.parts.ledger.isBlank(entry);
  }
}
