/**
 * Orphans are workers that outlived their daemon. A new daemon takes over their memory, starts its own workers beside
 * them (every worker has its own socket on the shared port), tells the orphans to drain, and frees their worker indexes
 * in the memory as they end. The port is open all the time.
 *
 * When the memory was made for other settings, the daemon ends the orphans first: a node never has two stores.
 */
import { readdirSync, readlinkSync } from 'node:fs';
import { loadAddon, type NativeArena } from '../../store/index.js';
import { bootId, isRunning, type ProcessMark, signal } from '../../system/processes.js';
import { until } from '../../system/until.js';
import type { Config } from '../config/config.js';
import type { Ports } from '../config/ports.js';
import { DRAIN_MS_MAX } from '../ipc/messages.js';
import type { Logger } from '../log/log.js';
import type { PidRecord } from './pid-file.js';

const POLL_MS = 50;
/** A killed process ends at once, unless the kernel has to write its memory to a disk. */
const KILL_MS_MAX = 5_000;
/** The number of worker indexes in a memory. */
const PLACES_MAX = 16;

type OrphanOptions = Pick<Config, 'farewell'> & { readonly log: Logger };

export class Orphans {
  private constructor(
    private readonly record: PidRecord,
    private living: readonly ProcessMark[],
    private readonly options: OrphanOptions,
  ) {}

  /** Undefined when no worker of an earlier daemon runs, or when the earlier daemon itself still runs. */
  static find(record: PidRecord | undefined, options: OrphanOptions): Orphans | undefined {
    if (record === undefined || record.bootId !== bootId() || isRunning(record.primary)) return undefined;
    const living = record.workers.filter(isRunning);
    return living.length === 0 ? undefined : new Orphans(record, living, options);
  }

  get count(): number {
    return this.living.length;
  }

  get ports(): Ports {
    return this.record;
  }

  /** Takes over the orphans' memory. Undefined: it does not fit this daemon's settings, and the orphans were ended. */
  async adoptMemory(config: Config, cluster: string): Promise<NativeArena | undefined> {
    const { memory, maxValue, arena, incarnation, primary, workers } = this.record;
    const misfits = [
      memory !== config.memory && 'has another --memory',
      maxValue !== config.maxValue && 'has another --max-value',
      arena !== config.arena && 'has another --arena',
      this.record.cluster !== cluster && 'belongs to another cluster',
    ].filter((misfit) => misfit !== false);
    const path = misfits.length === 0 ? (arena ?? this.#descriptorOf()) : undefined;
    const adopted = path === undefined ? undefined : this.#open(path);
    if (adopted?.incarnation !== incarnation) {
      adopted?.close(false);
      await this.#end(misfits.join(' and ') || 'cannot be taken over');
      return undefined;
    }
    for (const { pid } of [primary, ...workers.filter((mark) => !isRunning(mark))]) adopted.reap(pid);
    this.options.log.warn(
      { event: 'adopted', incarnation, workers: this.living.map(({ pid }) => pid) },
      'workers of an earlier daemon serve: taking over their memory',
    );
    return adopted;
  }

  /**
   * Tells orphans to end: all of them, or as many as it takes to have indexes for `workers` new ones. Resolves when
   * they have ended and their worker indexes are free.
   */
  async drain(arena: NativeArena, workers: number = PLACES_MAX): Promise<void> {
    const leaving = this.living.slice(0, Math.max(0, this.count + workers - PLACES_MAX));
    for (const { pid } of leaving) signal(pid, 'SIGUSR2');
    await until(() => !leaving.some(isRunning), POLL_MS, this.options.farewell + DRAIN_MS_MAX);
    for (const mark of leaving.filter(isRunning)) {
      this.options.log.warn({ event: 'orphan-stuck', workerPid: mark.pid }, 'an orphaned worker did not end: killed');
      signal(mark.pid, 'SIGKILL');
    }
    await gone(leaving);
    for (const { pid } of leaving) arena.reap(pid);
    this.living = this.living.slice(leaving.length);
    if (leaving.length > 0)
      this.options.log.info({ event: 'orphans-ended', left: this.count }, 'orphaned workers have ended');
  }

  #open(path: string): NativeArena | undefined {
    try {
      return loadAddon().takeOver(path);
    } catch (error) {
      this.options.log.warn(
        { event: 'not-adopted', path, err: error },
        "an earlier daemon's memory cannot be taken over",
      );
      return undefined;
    }
  }

  /** The path of the orphans' anonymous memory, through a descriptor that one of them has open. */
  #descriptorOf(): string | undefined {
    for (const { pid } of this.living) {
      const folder = `/proc/${pid}/fd`;
      const found = descriptorsIn(folder).find((fd) => targetOf(`${folder}/${fd}`).startsWith('/memfd:henge'));
      if (found !== undefined) return `${folder}/${found}`;
    }
    return undefined;
  }

  async #end(why: string): Promise<void> {
    const pids = this.living.map(({ pid }) => pid);
    const { arena } = this.record;
    const fate = arena === undefined ? 'its items are discarded' : `its items are in ${arena}`;
    this.options.log.warn(
      { event: 'orphans-killed', workers: pids, why },
      `workers of an earlier daemon are killed, because their memory ${why}: ${fate}`,
    );
    for (const pid of pids) signal(pid, 'SIGKILL');
    await gone(this.living);
    this.living = [];
  }
}

function descriptorsIn(folder: string): string[] {
  try {
    return readdirSync(folder);
  } catch {
    // The process has ended, or has privileges that this one lacks.
    return [];
  }
}

function targetOf(link: string): string {
  try {
    return readlinkSync(link);
  } catch {
    // Closed since the folder was read.
    return '';
  }
}

async function gone(marks: readonly ProcessMark[]): Promise<void> {
  if (await until(() => !marks.some(isRunning), POLL_MS, KILL_MS_MAX)) return;
  throw new Error(`process ${marks.find(isRunning)?.pid} was killed and does not end`);
}
