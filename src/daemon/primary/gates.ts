/**
 * Keeps a node to what all members can take: scripts (membership/script-gate.ts), sets and large collections
 * (membership/feature-gate.ts), and the size of the values that they can store (membership/value-gate.ts).
 */

import { isDeepStrictEqual } from 'node:util';
import type { AliveRecord, MemberRecord, TopologyView } from '../../cluster/index.js';
import type { NativeArena } from '../../store/index.js';
import { type Config, servesRedis } from '../config/config.js';
import { hasClusterPort } from '../config/ports.js';
import { ledValueBytesMaxOf } from '../config/value-limit.js';
import type { LackingMembers } from '../ipc/messages.js';
import { membersWithoutCollections } from '../membership/feature-gate.js';
import { ScriptGate } from '../membership/script-gate.js';
import { ValueGate } from '../membership/value-gate.js';

export interface GateParts {
  readonly config: Config;
  readonly arena: NativeArena;
  /** The members other than this node. */
  readonly others: () => TopologyView['members'];
  readonly records: () => ReadonlyMap<string, MemberRecord>;
  /** A member that cannot keep sets has come. `databases` has a bit for each in which this node holds some. */
  readonly onBarred: (databases: number) => void;
  readonly tellWorkers: (lacking: LackingMembers) => void;
}

export class Gates {
  /** As the workers were last told. */
  #lacking: LackingMembers = { scripts: [], hasScriptsForAll: false, sortedSets: [], largeSortedSets: [] };
  /** Undefined before the first look. */
  #withoutCollections: readonly string[] | undefined;
  readonly #scripts = new ScriptGate();
  readonly #values = new ValueGate();

  constructor(private readonly parts: GateParts) {}

  /** For the operator of a node that serves Redis clients, or has a setting of its own. */
  get whyScriptsDiffer(): string | undefined {
    const { config } = this.parts;
    const isConcerned = servesRedis(config) || config.scripts !== undefined;
    return isConcerned ? this.#scripts.differenceFrom(config.scripts) : undefined;
  }

  /** The members that keep this node's Redis clients from having sets. */
  get membersWithoutSets(): readonly string[] {
    return servesRedis(this.parts.config) ? (this.#withoutCollections ?? []) : [];
  }

  /** The present members to which this node cannot send the clients of its cluster port. */
  get membersWithoutClusterPort(): readonly string[] {
    const { config, others, records } = this.parts;
    const own = records().get(config.name)?.redisCluster;
    if (own === undefined) return [];
    const present = others().filter(({ state, address }) => state !== 'away' && address !== '');
    return present.filter((member) => !hasClusterPort(member, own)).map(({ name }) => name);
  }

  /** Call this whenever the members or their records have changed. */
  look(alive: readonly AliveRecord[]): void {
    const { arena, config, others, tellWorkers } = this.parts;
    arena.limitRedisValues(Math.min(ledValueBytesMaxOf(config, arena), this.#values.limitFor(others(), alive)));
    this.#lookAtCollections(alive);
    this.#scripts.look(others(), alive);
    const lacking = {
      ...this.#lacking,
      scripts: this.#scripts.membersWithout,
      hasScriptsForAll: this.#scripts.isForAll,
    };
    if (isDeepStrictEqual(lacking, this.#lacking)) return;
    this.#lacking = lacking;
    tellWorkers(lacking);
  }

  #lookAtCollections(alive: readonly AliveRecord[]): void {
    const { arena, others, records, onBarred } = this.parts;
    const wereAllowed = this.#withoutCollections?.length === 0;
    this.#withoutCollections = membersWithoutCollections(others(), alive, records());
    const areBarred = this.#withoutCollections.length > 0;
    arena.barCollections(areBarred);
    if (wereAllowed && areBarred) onBarred(arena.databasesWithCollections());
  }
}
