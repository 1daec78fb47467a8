/**
 * Asks the nodes for their facts about keys. All of them are asked: a slot may be changing its leader, and a former
 * leader may be the only one that remembers a removal. A node that fails once is not asked again.
 */

import { EXPLAINED_KEYS_MAX, type KeyFacts } from '../../protocol/index.js';
import { HengeError } from '../base/errors.js';
import type { Key } from '../base/key.js';
import type { Cluster, Topology } from '../requests/cluster.js';

/** A busy node refuses questions of more than 4 KiB, so only a single key makes a longer one. */
const QUESTION_BYTES_MAX = 3_800;

export interface NodeFacts extends KeyFacts {
  readonly node: string;
}

/** Why a node gave no facts. */
interface Silence {
  readonly code: 'away' | 'no-answer';
  readonly error: HengeError;
}

export class Inquiry {
  /** By the node's name. */
  readonly silences = new Map<string, Silence>();

  constructor(
    private readonly cluster: Cluster,
    readonly topology: Topology,
    private readonly deadlineMs: number,
  ) {
    for (const { name } of topology.members.filter(({ state, isResting }) => state === 'away' && !isResting))
      this.silences.set(name, { code: 'away', error: new HengeError('UNREACHABLE', `node ${name} is away`) });
  }

  /** For each key, the facts of the nodes that have responded. */
  async ask(keys: Iterable<Key>): Promise<NodeFacts[][]> {
    const facts: NodeFacts[][] = [];
    for (const batch of batchesOf(keys)) {
      const members = this.topology.members.filter(({ name }) => !this.silences.has(name));
      const responses = await Promise.all(members.map(({ name }) => this.#askNode(name, batch)));
      facts.push(...batch.map((_, at) => responses.flatMap((response) => response[at] ?? [])));
    }
    return facts;
  }

  /** Undefined if the user may not see the keys. Such a refusal silences no node. */
  async askIfAllowed(keys: Iterable<Key>): Promise<NodeFacts[][] | undefined> {
    const silent = new Set(this.silences.keys());
    const facts = await this.ask(keys);
    const refusing = [...this.silences].filter(([name, { error }]) => error.code === 'REFUSED' && !silent.has(name));
    for (const [name] of refusing) this.silences.delete(name);
    return refusing.length > 0 ? undefined : facts;
  }

  async #askNode(node: string, keys: readonly string[]): Promise<NodeFacts[]> {
    const command = { kind: 'explain', keys };
    try {
      const response = await this.cluster.ask(node, { kind: 'operate', command, deadlineMs: this.deadlineMs });
      return (JSON.parse(response.value.toString()) as KeyFacts[]).map((facts) => ({ ...facts, node }));
    } catch (cause) {
      if (!(cause instanceof HengeError) || cause.code === 'CLOSED') throw cause;
      const error = new HengeError(cause.code, `node ${node}: ${cause.message}`, { cause, node, operation: 'explain' });
      this.silences.set(node, { code: 'no-answer', error });
      return [];
    }
  }
}

function* batchesOf(keys: Iterable<Key>): Generator<string[]> {
  let [batch, bytes] = [[] as string[], 0];
  for (const key of keys) {
    const text = Buffer.from(key).toString('base64');
    if (batch.length === EXPLAINED_KEYS_MAX || (bytes > 0 && bytes + text.length > QUESTION_BYTES_MAX)) {
      yield batch;
      [batch, bytes] = [[], 0];
    }
    batch.push(text);
    bytes += text.length;
  }
  if (batch.length > 0) yield batch;
}
