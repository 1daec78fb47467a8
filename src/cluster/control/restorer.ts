/**
 * Puts back records that the registry lost. A registry may be replaced by an empty one, or by a copy that is days old.
 * The living nodes still know every permanent record, and each of them makes sure that the registry has them too.
 *
 * A record in doubt is read, and written if the registry's version is missing or older than the one known here. That is
 * a compare-and-set on the version that was read, and it brings back a version that existed before. It decides nothing,
 * so all nodes may do it at the same time, whichever of them coordinates.
 *
 * The topology comes last, because a node that starts takes its presence as a sign that everything else is there.
 */
import type { RecordKey, Revision } from '../registry.js';
import type { ControlEnv, Timer } from './env.js';
import type { PermanentRecords } from './permanent.js';

/** Pause between attempts while the registry does not respond, or other nodes write the same record. */
const RETRY_MS = 100;
const MEMBERS = 'members/';
const isOfMember = (key: RecordKey): boolean => key.startsWith(MEMBERS);

export class Restorer {
  /** Records in doubt; never more than there are permanent records. */
  readonly #doubted = new Set<RecordKey>();
  /** The members' records are to be read in one request. Every new lease puts all of them in doubt. */
  #isListDue = false;
  #isAsking = false;
  #timer: Timer | undefined;

  /** `onSettled` is called when no record is in doubt any more. */
  constructor(
    private readonly env: ControlEnv,
    private readonly known: PermanentRecords,
    private readonly onSettled: () => void,
  ) {}

  /** Some record is in doubt, so no decision may be based on the known records. */
  get isBusy(): boolean {
    return this.#doubted.size > 0;
  }

  /** Compares these records with the registry's, and restores them where necessary. */
  doubt(...keys: readonly RecordKey[]): void {
    for (const key of keys) this.#doubted.add(key);
    if (keys.filter(isOfMember).length > 1) this.#isListDue = true;
    this.#next();
  }

  close(): void {
    if (this.#timer !== undefined) this.env.clearTimer(this.#timer);
    this.#doubted.clear();
  }

  #next(): void {
    if (this.#isAsking || this.#timer !== undefined) return;
    const key = [...this.#doubted].find((doubted) => doubted !== 'topology') ?? [...this.#doubted][0];
    if (key === undefined) return;
    this.#isAsking = true;
    if (this.#isListDue) this.#listMembers();
    else this.#read(key);
  }

  #read(key: RecordKey): void {
    this.env.get(key, (found) => {
      this.#isAsking = false;
      if (found === undefined) return this.#retry();
      if (!this.known.take(key, found.record)) return this.#settle(key);
      this.#restore(key, found.record?.revision ?? 0);
    });
  }

  /** Settles the members' records that are in order. The others stay in doubt, and are read one by one. */
  #listMembers(): void {
    const keys = [...this.#doubted].filter(isOfMember);
    this.#isListDue = false;
    this.env.list(MEMBERS, (records) => {
      this.#isAsking = false;
      if (records === undefined) this.#isListDue = true;
      // The registry did not respond, or the response may be older than a new doubt.
      if (this.#isListDue) return this.#retry();
      const found = new Map(records?.map((record) => [record.key, record]));
      this.#settle(...keys.filter((key) => !this.known.take(key, found.get(key))));
    });
  }

  #restore(key: RecordKey, revision: Revision): void {
    const value = this.known.revisedOf(key)?.value;
    this.#isAsking = true;
    this.env.put({ key, value, revision }, (published) => {
      this.#isAsking = false;
      if (published === undefined) return this.#retry();
      this.env.log('restored', { key });
      this.known.take(key, { key, value, revision: published });
      this.#settle(key);
    });
  }

  #settle(...keys: readonly RecordKey[]): void {
    for (const key of keys) this.#doubted.delete(key);
    if (this.isBusy) this.#next();
    else this.onSettled();
  }

  #retry(): void {
    this.#timer = this.env.setTimer(RETRY_MS, () => {
      this.#timer = undefined;
      this.#next();
    });
  }
}
