/**
 * Key events from all nodes. Each node reports changes of the keys that it leads, on the connection that requests use.
 *
 *   watchers' prefixes ──▶ WATCH to every node ──▶ events ──▶ watchers whose prefix fits
 *
 * A watcher misses nothing while every node that may lead keys has confirmed its prefix. The watcher is told of a gap
 * when this begins or ends, when a node reports lost events, and with every epoch, because keys may have new leaders.
 * Nodes are asked again twice a second, so that a connection that died silently is noticed. A confirmation follows the
 * node's earlier events. It counts from when it was asked for, because it may have waited while this process slept.
 *
 * A seed that forwards passes on the node's events and confirmations, and ends the watch when it loses the node.
 */

import { byteList, Limit, Opcode, type ResponseFrame } from '../../protocol/index.js';
import { closedError, type HengeError } from '../base/errors.js';
import { appNow, type Moment, momentAt } from '../base/moment.js';
import { clearInterval, performance, setInterval } from '../base/timers.js';
import { rawDraft } from '../calls/request.js';
import type { NodeLink } from '../connection/link.js';

export interface Watcher {
  /** With none, no node is asked for this watcher. */
  readonly prefixes: readonly Buffer[];
  /**
   * A key was changed. `kind` is one of EventKind. The key begins with a prefix, and is valid only during this call.
   */
  happened(kind: number, key: Buffer): void;
  /** Every node has sent the events from before this moment. */
  heard?(at: Moment): void;
  /** Events may have been missed. `isWhole`: from now on none are, until the next gap. */
  gap(isWhole: boolean): void;
  /** No more events come: the client was closed, or there was an error. */
  ended(error: HengeError | undefined): void;
}

export type Watchable = Pick<Watches, 'add' | 'remove' | 'close'>;

/** What one node has confirmed on its present connection. */
interface Standing {
  readonly greeting: number;
  /** Number of the newest list of prefixes that the node has confirmed; 0: none. */
  list: number;
  /** Number of the next event expected. */
  next: number | undefined;
  isAsked: boolean;
  /** How often a forwarder has ended the watch. */
  ends: number;
  /** When the newest confirmation was asked for. */
  heardAt: Moment | undefined;
}

/** Pause between WATCH requests to a node, and their deadline. A dead connection is noticed after both. */
const ASK_EVERY_MS = 500;
const RESPONSE_MS_MAX = 1_000;
/** Longest time for which a watcher hears nothing from a healthy node. */
export const SILENCE_MS_MAX = ASK_EVERY_MS + RESPONSE_MS_MAX;
/** Bytes of an event before its key: kind, and length of the key. */
const HEAD_BYTES = 3;
/** The number in a frame with which a forwarder ends the watch. */
const ENDED = 2n ** 64n - 1n;

export class Watches {
  /** For each watcher: the first list that contains its prefix, and whether every node has confirmed that list. */
  readonly #watchers = new Map<Watcher, { readonly list: number; isWhole: boolean }>();
  /** Watchers without prefixes, which only hear of the end. */
  readonly #idle = new Set<Watcher>();
  readonly #standings = new WeakMap<NodeLink, Standing>();
  #links: readonly NodeLink[] = [];
  #epoch = 0;
  #list: Buffer = Buffer.alloc(0);
  #lists = 0;
  #timer: NodeJS.Timeout | undefined;
  #isClosed = false;

  /** The watcher's first event is a gap, which comes as soon as nothing is missed. */
  add(watcher: Watcher): void {
    if (this.#isClosed) {
      watcher.ended(closedError());
      return;
    }
    if (watcher.prefixes.length === 0) {
      this.#idle.add(watcher);
      return;
    }
    this.#timer ??= setInterval(() => this.#askAll(), ASK_EVERY_MS).unref();
    this.#watchers.set(watcher, { list: this.#relist(watcher), isWhole: false });
    this.#wakeLinks();
    this.#askAll();
    this.#judge(false);
  }

  remove(watcher: Watcher): void {
    this.#idle.delete(watcher);
    if (!this.#watchers.delete(watcher)) return;
    this.#relist();
    this.#askAll();
    if (this.#watchers.size > 0) return;
    clearInterval(this.#timer);
    this.#timer = undefined;
  }

  close(): void {
    this.#isClosed = true;
    clearInterval(this.#timer);
    for (const watcher of [...this.#watchers.keys(), ...this.#idle]) watcher.ended(undefined);
    this.#idle.clear();
    this.#watchers.clear();
  }

  /** Updates the links to all members that may lead keys. Called whenever a link or the epoch may have changed. */
  look(epoch: number, links: readonly NodeLink[]): void {
    const isNews = epoch !== this.#epoch;
    this.#epoch = epoch;
    this.#links = links;
    if (this.#watchers.size === 0) return;
    this.#wakeLinks();
    for (const link of links) if (link.isUp && this.#standings.get(link)?.greeting !== link.greetings) this.#ask(link);
    this.#judge(isNews);
  }

  hear(link: NodeLink, extras: Buffer, events: Buffer): void {
    const standing = this.#standings.get(link);
    if (standing?.greeting !== link.greetings) return;
    if (extras.readBigUInt64LE() === ENDED) {
      standing.ends++;
      standing.list = 0;
      standing.next = undefined;
      this.#judge(false);
      this.#ask(link);
      return;
    }
    const number = Number(extras.readBigUInt64LE());
    if (standing.next !== undefined && standing.next !== number) {
      for (const [watcher, { isWhole }] of this.#watchers) watcher.gap(isWhole);
    }
    standing.next = number;
    for (let at = 0; at < events.length; standing.next++) {
      const end = at + HEAD_BYTES + events.readUInt16LE(at + 1);
      const key = events.subarray(at + HEAD_BYTES, end);
      for (const watcher of this.#watchers.keys()) {
        if (isFor(watcher, key)) watcher.happened(events[at] as number, key);
      }
      at = end;
    }
  }

  /** Makes a new list if the watched prefixes have changed. Returns the list's number. */
  #relist(added?: Watcher): number {
    const watchers = added === undefined ? [...this.#watchers.keys()] : [...this.#watchers.keys(), added];
    const list = listOf(watchers.flatMap(({ prefixes }) => prefixes));
    if (this.#lists > 0 && list.equals(this.#list)) return this.#lists;
    this.#list = list;
    return ++this.#lists;
  }

  #wakeLinks(): void {
    for (const link of this.#links) if (link.isDormant) link.wake();
  }

  #askAll(): void {
    for (const link of this.#links) if (link.isUp) this.#ask(link);
  }

  #ask(link: NodeLink): void {
    let standing = this.#standings.get(link);
    if (standing?.greeting !== link.greetings) {
      standing = { greeting: link.greetings, list: 0, next: undefined, isAsked: false, ends: 0, heardAt: undefined };
      this.#standings.set(link, standing);
    }
    if (!standing.isAsked) void this.#confirm(link, standing);
  }

  async #confirm(link: NodeLink, standing: Standing): Promise<void> {
    const list = this.#lists;
    const { ends } = standing;
    const askedAt = momentAt(appNow());
    const nextAt = performance.now() + ASK_EVERY_MS;
    standing.isAsked = true;
    try {
      const draft = rawDraft(Opcode.WATCH, RESPONSE_MS_MAX, this.#list);
      const { extras } = (await link.pipeline.append(draft)) as ResponseFrame;
      // The end of the watch may have come right behind this response.
      if (standing.ends === ends) {
        standing.next ??= Number(extras.readBigUInt64LE());
        standing.list = list;
        standing.heardAt = askedAt;
      }
    } catch {
      // The node is asked again soon. Until then it may or may not report events.
      standing.list = 0;
    }
    standing.isAsked = false;
    this.#judge(false);
    // The timer has skipped this node meanwhile. In a process that computes, its next run is a whole pause away.
    const isDue = this.#watchers.size > 0 && performance.now() >= nextAt;
    if (standing.ends !== ends || (standing.list !== 0 && (isDue || standing.list !== this.#lists))) this.#ask(link);
  }

  #judge(isNews: boolean): void {
    const lists = this.#links.map((link) => {
      const standing = this.#standings.get(link);
      return link.isUp && standing?.greeting === link.greetings ? standing.list : 0;
    });
    const confirmations = this.#links.flatMap((link) => this.#standings.get(link)?.heardAt ?? []);
    const [oldest] = confirmations.sort((a, b) => a.monotonicMs - b.monotonicMs);
    for (const [watcher, state] of this.#watchers) {
      const isWhole = lists.length > 0 && lists.every((list) => list >= state.list);
      const isGap = isWhole !== state.isWhole || isNews;
      state.isWhole = isWhole;
      if (isWhole && oldest !== undefined) watcher.heard?.(oldest);
      if (isGap) watcher.gap(isWhole);
    }
  }
}

export const isFor = (watcher: Watcher, key: Buffer): boolean =>
  watcher.prefixes.some((prefix) => beginsWith(key, prefix));

const beginsWith = (key: Buffer, prefix: Buffer): boolean =>
  prefix.length === 0 || (key.length >= prefix.length && key.compare(prefix, 0, prefix.length, 0, prefix.length) === 0);

/**
 * The value of a WATCH request. Prefixes that others cover are left out, because the node compares every key with all
 * of them. A list that is too long for a node becomes the empty prefix, which matches all keys.
 */
function listOf(prefixes: readonly Buffer[]): Buffer {
  const needed: Buffer[] = [];
  for (const prefix of [...prefixes].sort(Buffer.compare)) {
    const last = needed.at(-1);
    if (last === undefined || !beginsWith(prefix, last)) needed.push(prefix);
  }
  const list = byteList(needed);
  const isTooLong = needed.length > Limit.WATCH_PREFIXES_MAX || list.length > Limit.WATCH_BYTES_MAX;
  return isTooLong ? byteList([Buffer.alloc(0)]) : list;
}
