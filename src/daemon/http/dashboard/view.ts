/** The types of the responses that the page draws (docs/reference/routes.md). */
import type { LoadShares, RebalanceStatus, TopologyMember } from '../../../cluster/index.js';
import type { Assessment, MemberAssessment, MemberStats } from '../../../status/assessment.js';

type Stats = MemberStats &
  Required<Pick<MemberStats, 'uptimeMs' | 'items' | 'memory' | 'slots'>> &
  Readonly<Record<'version' | 'commit', string>> &
  Readonly<Record<'memoryLimit' | 'memoryUsed' | 'evictions' | 'expirations', number>> &
  Readonly<Record<'workers' | 'copySlots' | 'standInSlots' | 'clockAheadMs', number>>;

/** A silent node has no `stats`. */
export type NodeView = TopologyMember & MemberAssessment & { readonly stats?: Stats };

/** `/v1/cluster` */
export interface View extends Omit<Assessment, 'members'> {
  readonly epoch: number;
  readonly rf: number;
  readonly rebalance: RebalanceStatus;
  readonly nodes: readonly NodeView[];
  readonly servedBy: string;
}

/** `/v1/load` */
export type Load = LoadShares | null | undefined;
