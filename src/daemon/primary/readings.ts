/** Reads the parts of a running node: the facts from which its health is judged, and the figures of its metrics. */

import type { ControlPlane } from '../../cluster/index.js';
import { FailingCalls } from '../../status/failing-calls.js';
import type { NodeFacts } from '../../status/health.js';
import { ifLinked } from '../../status/region-warnings.js';
import type { PeerFigures } from '../../status/reports.js';
import { readPresent } from '../http/figures.js';
import type { NodeState } from '../http/node-state.js';
import type { Balancer } from '../membership/leader-balancer.js';
import { SteadyLinks } from '../telemetry/link-figures.js';
import type { Metrics, NodeFigures } from '../telemetry/metrics.js';
import { UnderReplication } from '../telemetry/under-replication.js';
import { clusterFacts, expiriesOf } from './health-monitor.js';
import type { DaemonParts } from './startup.js';
import type { Supervisor } from './supervisor.js';

/** The facts that only the daemon knows. */
export type OwnFacts = Pick<
  NodeFacts,
  | 'isDraining'
  | 'slotsLed'
  | 'whyScriptsDiffer'
  | 'membersWithoutSets'
  | 'membersWithoutClusterPort'
  | 'whyRegistryUnwritable'
  | 'registry'
  | 'lostNodes'
  | 'losses'
  | 'files'
  | 'quotas'
  | 'overload'
>;

export interface ReadingParts extends Pick<DaemonParts, 'config' | 'arena' | 'registry' | 'face'> {
  readonly node: NodeState;
  readonly plane: ControlPlane;
  readonly supervisor: Supervisor;
  readonly balancer: Balancer;
  readonly ownFacts: () => OwnFacts;
}

export class Readings {
  readonly #links = new SteadyLinks();
  readonly #underReplication = new UnderReplication(() => readPresent(this.parts.node));
  /** At the last scrape. */
  #underReplicatedSlots = 0;
  #metrics: Promise<Metrics> | undefined;
  readonly #failing = new FailingCalls(() => {
    const { tooFewCopies, refused, outOfDescriptors } = this.parts.supervisor.report();
    const { outOfMemory, protectionsRefused } = this.parts.arena.stats();
    return {
      'too-few-copies': tooFewCopies,
      'out-of-memory': outOfMemory,
      'protection-refused': protectionsRefused,
      'connections-refused': refused + outOfDescriptors,
    };
  });

  constructor(private readonly parts: ReadingParts) {}

  get facts(): NodeFacts {
    const { plane, supervisor, arena, registry, face, ownFacts } = this.parts;
    return {
      ...ownFacts(),
      isAnswering: plane.member.isAnswering && supervisor.readyWorkers > 0,
      isFenced: arena.isFenced(),
      storeAheadMs: arena.storeAheadMs(),
      failing: this.#failing.look(performance.now()),
      peers: this.#peerFigures(),
      ...clusterFacts(plane, registry, face.certificates),
    };
  }

  /** The metrics library is loaded at the first scrape, because its memory and its timer would cost every node. */
  async metrics(): Promise<Metrics> {
    const { plane, supervisor } = this.parts;
    this.#underReplicatedSlots = await this.#underReplication.count(plane.view, plane.alive, !plane.member.hasLease);
    const askUsage = (within: readonly string[]) => supervisor.usage(within);
    this.#metrics ??= import('../telemetry/metrics.js').then(
      ({ Metrics }) => new Metrics(() => this.#figures(), askUsage),
    );
    return this.#metrics;
  }

  #peerFigures(): PeerFigures {
    const { plane } = this.parts;
    const { links, isLagging = false, stalled = [] } = plane.member.copies;
    const { awaited } = plane;
    return {
      links: this.#links.read(links, performance.now()),
      isLagging,
      slowness: plane.health,
      unreachable: stalled,
      keptOut: plane.keptOut,
      ...(awaited.length > 0 && { awaited }),
    };
  }

  #figures(): NodeFigures {
    const { node, plane, supervisor, balancer, config, arena, registry, face } = this.parts;
    return {
      ...this.facts,
      ...balancer.figures,
      name: config.name,
      stats: arena.stats(),
      report: supervisor.report(),
      refusedCommands: arena.refusedCommands(false),
      httpRefusals: face.http.refusals.counts,
      httpDropped: face.http.refusals.droppedRequests,
      topology: node.topology,
      alive: plane.alive,
      rebalance: node.rebalance,
      regions: ifLinked(node.regions),
      copies: plane.member.copies,
      underReplicatedSlots: this.#underReplicatedSlots,
      expiries: expiriesOf(plane, registry, face.certificates),
      workers: config.workers,
      workersReady: supervisor.readyWorkers,
      workerRestarts: supervisor.restarts,
      isReady: face.health.report.reasons.length === 0,
    };
  }
}
