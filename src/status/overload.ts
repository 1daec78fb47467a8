/**
 * Decides whether a node is overloaded, and puts that into words. Pure.
 *
 * A node does not know the speed of its link, nor the calls that clients fail unsent. But below its capacity a queue
 * keeps emptying, and above it the queue stands (CoDel; Nichols and Jacobson, 2012). The workers share the link, so
 * their queues are added up. A rebalance takes spare capacity on purpose, which is no overload.
 *
 * The finding is a warning: scripts wait for `henge status`, and a change of the cluster may be the cure.
 */
import type { QueuedBytes } from '../store/index.js';

export const RESOURCES = ['network', 'replication', 'processor'] as const;
export type Resource = (typeof RESOURCES)[number];

/** A worker's measurements since its last report. */
export interface Pressure {
  /** Taken at the same moments in all workers, the newest first. Empty if there is little traffic. */
  readonly queues: readonly QueuedBytes[];
  /** Bytes a second: in requests, in requests and responses, and to the copies on other nodes. */
  readonly requestRate: number;
  readonly servingRate: number;
  readonly replicationRate: number;
  /** The part of the time in which the I/O thread ran, or waited for a processor. 0 without clients' requests. */
  readonly busyShare: number;
}

export interface Round {
  readonly workers: readonly Pressure[];
  /** A total of the node. */
  readonly slowedWrites: number;
  readonly rf: number;
  /** Data moves for a rebalance or a return. */
  readonly isMoving: boolean;
}

/** As often as workers report. */
export const ROUND_MS = 2_000;
export const SAMPLES_PER_ROUND = 8;
const QUEUED_SAMPLES_MIN = 7;
/** Rounds in a row that begin and end an overload. A burst of five seconds touches four rounds, and fills three. */
const ROUNDS_TO_BEGIN = 4;
const ROUNDS_TO_END = 3;
/** Half of the shortest queue that a client's window leaves. */
const QUEUE_SECONDS_MIN = 0.05;
/** Less is a few packets. More may not fit into the sockets of a fast link. */
export const QUEUED_BYTES_MIN = 32_768;
const QUEUED_BYTES_ENOUGH = 1_048_576;
const BUSY_SHARE_MIN = 0.9;

export class OverloadDetector {
  full: readonly Resource[] = [];
  /** Rounds in a row that contradict `full`. */
  readonly #contrary = { network: 0, replication: 0, processor: 0 };
  #slowedWrites = 0;

  look(round: Round): void {
    const found = this.#judge(round);
    this.#slowedWrites = round.slowedWrites;
    this.full = RESOURCES.filter((resource) => {
      const wasFull = this.full.includes(resource);
      const rounds = found[resource] === wasFull ? 0 : this.#contrary[resource] + 1;
      const turns = rounds >= (wasFull ? ROUNDS_TO_END : ROUNDS_TO_BEGIN);
      this.#contrary[resource] = turns ? 0 : rounds;
      return turns !== wasFull;
    });
  }

  #judge({ workers, slowedWrites, rf, isMoving }: Round): Record<Resource, boolean> {
    const sum = (figureOf: (worker: Pressure) => number) => workers.reduce((all, one) => all + figureOf(one), 0);
    const stands = (queue: keyof QueuedBytes, rate: number): boolean => {
      const least = Math.max(QUEUED_BYTES_MIN, Math.min(rate * QUEUE_SECONDS_MIN, QUEUED_BYTES_ENOUGH));
      const samples = Array.from({ length: SAMPLES_PER_ROUND }, (_, at) => sum((one) => one.queues[at]?.[queue] ?? 0));
      return samples.filter((queued) => queued >= least).length >= QUEUED_SAMPLES_MIN;
    };
    const [serving, replication] = [sum((one) => one.servingRate), sum((one) => one.replicationRate)];
    // What clients' writes cannot explain is a move, a catch-up or a repair.
    const background = replication - Math.max(1, rf - 1) * sum((one) => one.requestRate);
    const isByClients = background <= serving / 3;
    const isWriting = background <= replication / 2 && isByClients;
    return {
      network: isByClients && stands('serving', serving),
      replication: slowedWrites > this.#slowedWrites || (isWriting && stands('replication', replication)),
      processor:
        (!isMoving || this.full.includes('processor')) && workers.some((one) => one.busyShare >= BUSY_SHARE_MIN),
    };
  }
}

/**
 * What the node's own traffic fills just now. Undefined: its queues are not sampled, which
 * begins only some seconds after a load.
 */
export function saturationOf(workers: readonly Pressure[]): 'processor' | 'link' | 'nothing' | undefined {
  if (workers.some(({ busyShare }) => busyShare >= BUSY_SHARE_MIN)) return 'processor';
  if (workers.every(({ queues }) => queues.length === 0)) return undefined;
  const queuedAt = (at: number): number =>
    workers.reduce((sum, { queues }) => sum + (queues[at]?.serving ?? 0) + (queues[at]?.replication ?? 0), 0);
  const samples = Array.from({ length: SAMPLES_PER_ROUND }, (_, at) => queuedAt(at));
  return samples.some((bytes) => bytes >= QUEUED_BYTES_MIN) ? 'link' : 'nothing';
}

/** What a node tells every user. So it has no key and no client. */
export interface Overload {
  readonly full: readonly Resource[];
  /** The peer that lags most, if replication is full. */
  readonly copy?: string | undefined;
}

interface Member {
  readonly name: string;
  readonly stats: { readonly overload?: Overload } | undefined;
}

export interface OverloadFinding {
  readonly level: 'warning';
  readonly code: 'overloaded';
  readonly nodes: readonly string[];
  readonly resources: readonly Resource[];
  readonly text: string;
  readonly remedy: string;
}

const WORDS: Readonly<Record<Resource, readonly [text: (names: string) => string, remedy: string]>> = {
  network: [
    (names) => `the network link of ${names} is full`,
    "Move fewer bytes, add bandwidth, or serve hot values from the clients' near cache (the option near).",
  ],
  replication: [(names) => `writes outrun replication from ${names}`, 'Slow down the heaviest writers.'],
  processor: [(names) => `the processor of ${names} is fully used`, 'Send fewer requests, or add processors.'],
};
const SAFE_ADVICE = 'If the load is spread over many keys, add a node. Stop or remove none: it may have the last copy.';

export function overloadFindings(members: readonly Member[]): OverloadFinding[] {
  const short = (resource: Resource) => members.filter(({ stats }) => stats?.overload?.full.includes(resource));
  const resources = RESOURCES.filter((resource) => short(resource).length > 0);
  if (resources.length === 0) return [];
  const parts = resources.map((resource) => {
    const names = short(resource).map(({ name, stats }) =>
      resource === 'replication' && stats?.overload?.copy ? `${name} (to ${stats.overload.copy})` : name,
    );
    return WORDS[resource][0](names.join(', '));
  });
  const nodes = members.filter(({ stats }) => stats?.overload).map(({ name }) => name);
  const text = `the cluster is overloaded: ${parts.join('; ')}`;
  const remedy = [...resources.map((resource) => WORDS[resource][1]), SAFE_ADVICE].join(' ');
  return [{ level: 'warning', code: 'overloaded', nodes, resources, text, remedy }];
}
