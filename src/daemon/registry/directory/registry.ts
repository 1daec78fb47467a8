/**
 * A registry in a folder, for clusters on one machine. versions.ts keeps the records, lease-files.ts the leases.
 *
 * fs.watch says when to read the records. Polling notices changes that fs.watch misses. Every node watches every other
 * one, so reading all records for each change would cost the cluster the cube of its size. A new version makes the
 * others read only that record, and the end of a lease only the records that it held.
 *
 * A guard is checked between writing a version and linking it, not in one step with the link. So a coordinator that is
 * stopped in between, and replaced meanwhile, publishes one version too late. That version is still a compare-and-set
 * on its record: the new coordinator has not changed the record yet, and must build on it. Taking the version back
 * would be worse, because nodes may have adopted it and its number would be used twice.
 */
import { existsSync, type FSWatcher, statSync, watch as watchFolder } from 'node:fs';
import { realpath } from 'node:fs/promises';
import { join } from 'node:path';
import {
  type Guard,
  isLeased,
  type Lease,
  type RecordKey,
  type Registry,
  type RegistryRecord,
  type Revision,
} from '../../../cluster/index.js';
import { Beat, monotonicMs } from '../../../system/clock.js';
import { makeFolder } from '../../../system/files.js';
import { KnownRecords, oneAtATime, type RegistryListener } from '../known.js';
import { DirectoryLease, LeasedContent } from './lease.js';
import { LeaseFiles } from './lease-files.js';
import { keyOfStaged, makeFolders, STAGING, VersionedFiles } from './versions.js';

/** The longest time until a change is noticed, also without fs.watch and when the folder is replaced. */
const POLL_MS = 500;
/** How often all records are read where fs.watch works: it misses changes made by hand, and failed notices. */
const WATCHED_POLL_MS = 2_500;
/** Collects changes for so long, so that several changes in a row are read once. */
const HINT_MS = 3;
/** Attempts at reading a leased record. Each failure means that its holder changed. */
const LEASED_READS_MAX = 20;
/** Records of which there is one; the others that are listed and watched are `members/NAME` and `alive/NAME`. */
const SINGLE_RECORDS: readonly RecordKey[] = [
  'config',
  'topology',
  'coordinator',
  'rebalance',
  'leadership',
  'regions',
  'losses',
  'quotas',
];

const isWatched = (key: string): key is RecordKey =>
  SINGLE_RECORDS.includes(key as RecordKey) || key.startsWith('members/') || key.startsWith('alive/');

interface Watch {
  /** Reads this record soon; without a key, all records. */
  readonly read: (key?: RecordKey) => void;
  readonly known: KnownRecords;
}

export class DirectoryRegistry implements Registry {
  readonly location: string;
  readonly noticeMsMax = POLL_MS;
  readonly #records: VersionedFiles;
  readonly #leaseFiles: LeaseFiles;
  readonly #watches: Watch[] = [];
  readonly #beat: Beat;
  #polledAtMs = 0;
  readonly #hints: FSWatcher[] = [];
  /** The folder that fs.watch looks at. Another folder may have its name by now, and even its inode number. */
  #hintedFolder: string | undefined;
  #hintTimer: NodeJS.Timeout | undefined;
  /** Records that changed since the timer was set, one entry each. Undefined stands for any record. */
  readonly #hinted = new Set<RecordKey | undefined>();
  /** The lease of each leased record when it was last read. */
  readonly #holders = new Map<RecordKey, string>();

  private constructor(private readonly folder: string) {
    this.location = `dir:${folder}`;
    this.#records = new VersionedFiles(folder);
    this.#leaseFiles = new LeaseFiles(folder, (lease) => this.#readHeldBy(lease));
    // One timer looks at leases and records, so that an idle process wakes up once for both.
    this.#beat = new Beat(POLL_MS, () => {
      this.#leaseFiles.look();
      this.#pollIfDue();
      this.#beat.periodMs = this.#leaseFiles.lookMs;
    });
  }

  /** Opens the registry in `path`, which is made if it is missing. */
  static async open(path: string): Promise<DirectoryRegistry> {
    makeFolder(path);
    const folder = await realpath(path);
    await makeFolders(folder);
    return new DirectoryRegistry(folder);
  }

  async get(key: RecordKey): Promise<RegistryRecord | undefined> {
    let ended = 0;
    for (let attempt = 0; attempt < LEASED_READS_MAX; attempt++) {
      const newest = await this.#records.newest(key);
      if (newest === undefined || !isLeased(key)) return newest && { key, ...newest };
      const content = LeasedContent.safeParse(newest.value).data;
      // A replaced holder's lease ends after its successor has written a version. So a record is absent only if the
      // lease of its newest version has ended.
      if (content === undefined || newest.revision === ended) return undefined;
      const { lease, value } = content;
      this.#holders.set(key, lease);
      if (await this.#leaseFiles.isAlive(lease)) return { key, revision: newest.revision, value };
      ended = newest.revision;
    }
    throw new Error(`${this.location}: ${key} changes faster than it can be read`);
  }

  async list(prefix: string): Promise<RegistryRecord[]> {
    const named = (kind: 'members' | 'alive') =>
      this.#records.namesIn(kind).map((name): RecordKey => `${kind}/${name}`);
    const wanted = [...SINGLE_RECORDS, ...named('members'), ...named('alive')].filter((key) => key.startsWith(prefix));
    const records = await Promise.all(wanted.map((key) => this.get(key)));
    return records.filter((record) => record !== undefined);
  }

  async put(key: RecordKey, value: unknown, revision: Revision, guard?: Guard): Promise<Revision | undefined> {
    if (isLeased(key)) throw new RangeError(`${key} is leased: it is changed by Lease.hold()`);
    const isAllowed = async (): Promise<boolean> =>
      guard === undefined || ((await this.get(guard.key))?.revision ?? 0) === guard.revision;
    if (!(await isAllowed())) return undefined;
    return this.#records.publish(key, value, revision, isAllowed);
  }

  watch(prefix: string, listener: RegistryListener): void {
    const known = new KnownRecords(listener);
    const wanted = new Set<RecordKey | undefined>();
    const readWanted = oneAtATime(async () => {
      const keys = [...wanted].filter((key) => key !== undefined);
      const isAll = wanted.has(undefined);
      wanted.clear();
      if (isAll) known.takeAll(await this.list(prefix));
      else for (const key of keys) known.take((await this.get(key)) ?? { key, revision: 0, value: undefined });
    });
    const read = (key?: RecordKey): void => {
      if (key !== undefined && !key.startsWith(prefix)) return;
      wanted.add(key);
      readWanted();
    };
    this.#watches.push({ known, read });
    read();
    this.#pollIfDue();
  }

  checkWrite(): Promise<void> {
    return this.#records.checkWrite();
  }

  openLease(ttlMs: number): Promise<Lease> {
    return DirectoryLease.open(this.#leaseFiles, this.#records, ttlMs);
  }

  async endLease({ key, revision }: Guard): Promise<boolean> {
    const newest = await this.#records.newest(key);
    const lease = LeasedContent.safeParse(newest?.value).data?.lease;
    if (lease === undefined || newest?.revision !== revision || !(await this.#leaseFiles.isAlive(lease))) return false;
    await this.#leaseFiles.end(lease);
    return true;
  }

  close(): void {
    this.#beat.close();
    for (const { known } of this.#watches) known.close();
    this.#stopHints();
    clearTimeout(this.#hintTimer);
    this.#leaseFiles.close();
  }

  #pollIfDue(): void {
    if (this.#watches.length === 0) return;
    const folder = identityOf(join(this.folder, STAGING));
    const isHinted = this.#hints.length > 0 && folder === this.#hintedFolder;
    if (isHinted && monotonicMs() - this.#polledAtMs < WATCHED_POLL_MS) return;
    if (!isHinted) this.#watchHints(folder);
    this.#readAll();
  }

  #readAll(): void {
    this.#polledAtMs = monotonicMs();
    for (const watch of this.#watches) watch.read();
  }

  #readHeldBy(lease: string): void {
    for (const [key, holder] of this.#holders) {
      if (holder !== lease) continue;
      this.#holders.delete(key);
      for (const watch of this.#watches) watch.read(key);
    }
  }

  /** Every version and every lease is first written to the staging folder, and leaves it when others can read it. */
  #watchHints(folder: string | undefined): void {
    this.#stopHints();
    if (folder === undefined) return;
    this.#hintedFolder = folder;
    this.#hint(join(this.folder, STAGING), (file) => {
      const key = keyOfStaged(file);
      // While the file is there, another notice is still to come.
      if (key !== undefined && (!isWatched(key) || existsSync(`${this.folder}/${STAGING}/${file}`))) return;
      this.#hinted.add(key);
      this.#hintTimer ??= setTimeout(() => this.#readHinted(), HINT_MS);
    });
    this.#hint(this.#leaseFiles.folder, (token) =>
      token === '' ? this.#leaseFiles.look() : this.#leaseFiles.lookAt(token),
    );
  }

  #readHinted(): void {
    this.#hintTimer = undefined;
    if (this.#hinted.has(undefined)) this.#readAll();
    else for (const watch of this.#watches) for (const key of this.#hinted) watch.read(key);
    this.#hinted.clear();
  }

  /** Calls `onName` when a name appears in a folder or vanishes. Keep-alives of leases only change files. */
  #hint(folder: string, onName: (file: string) => void): void {
    try {
      const watcher = watchFolder(folder, { persistent: false }, (event, file) => {
        if (event === 'rename') onName(file ?? '');
      });
      this.#hints.push(watcher.on('error', () => this.#stopHints()));
    } catch {
      // There may be no inotify watches left. Polling is enough.
      this.#stopHints();
    }
  }

  #stopHints(): void {
    for (const hint of this.#hints.splice(0)) hint.close();
  }
}

/** Undefined if the folder cannot be read. */
function identityOf(folder: string): string | undefined {
  try {
    const { ino, birthtimeNs } = statSync(folder, { bigint: true });
    return `${ino} ${birthtimeNs}`;
  } catch {
    return undefined;
  }
}
