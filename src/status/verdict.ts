/**
 * Says in one line whether all is well. It only sums up the findings of assessment.ts, and judges nothing itself. The
 * dashboard's browser runs this file, so it uses nothing of Node.
 */
import type { RebalanceStatus } from '../cluster/index.js';
import { counted, isAlarming } from '../formats/wording.js';
import type { ClusterFinding, MemberAssessment, MemberStats } from './assessment.js';

interface Assessed {
  readonly findings: readonly ClusterFinding[];
  readonly nodes: readonly (Pick<MemberAssessment, 'name' | 'condition'> & { readonly stats?: MemberStats })[];
  readonly rebalance: Pick<RebalanceStatus, 'state' | 'isPaused'>;
  readonly lost: readonly { readonly name: string }[];
}

export interface Verdict {
  readonly level: 'well' | 'warning' | 'problem';
  readonly text: string;
}

const SERVING: readonly string[] = ['in', 'demoted', 'drain', 'orphaned'];

/** The worst comes first. */
const REGISTRY_TEXTS: readonly (readonly [ClusterFinding['code'], string])[] = [
  ['no-failover', 'the registry is down'],
  ['registry-unwritable', 'the registry refuses writes'],
  ['registry-member-down', 'a member of the registry is down'],
];

export function verdictOf(cluster: Assessed): Verdict {
  const { findings, nodes, lost, rebalance } = cluster;
  const serving = nodes.filter(({ condition }) => SERVING.includes(condition)).length;
  const facts = [
    `${serving} of ${counted(nodes.length, 'node')} ${serving === 1 ? 'serves' : 'serve'}`,
    ...(lost.length > 0 ? [`${lost.length === 1 ? `${lost[0]?.name} is` : `${lost.length} more are`} lost`] : []),
    registryText(cluster),
    ...(rebalance.isPaused ? ['moves of data are paused'] : []),
  ].join(', ');
  const problems = findings.filter(isAlarming).length;
  if (problems > 0) return { level: 'problem', text: `${counted(problems, 'problem')}: ${facts}.` };
  if (findings.length > 0) return { level: 'warning', text: `${counted(findings.length, 'warning')}: ${facts}.` };
  const isChanging =
    serving < nodes.length || rebalance.state !== 'idle' || nodes.some(({ condition }) => condition === 'drain');
  return { level: 'well', text: `${isChanging ? 'A planned change' : 'All is well'}: ${facts}.` };
}

function registryText({ findings, nodes }: Assessed): string {
  const [, text] = REGISTRY_TEXTS.find(([meant]) => findings.some(({ code }) => code === meant)) ?? [];
  if (text !== undefined) return text;
  if (nodes.every(({ stats }) => stats === undefined)) return 'the state of the registry is unknown';
  const unleased = nodes.filter(({ stats }) => {
    const { reasons = [], warnings = [] } = stats?.findings ?? {};
    return [...reasons, ...warnings].some(({ code }) => code === 'no-lease' || code === 'fenced');
  });
  if (unleased.length === 0) return 'the registry works';
  return `the registry has no lease for ${unleased.map(({ name }) => name).join(', ')}`;
}
