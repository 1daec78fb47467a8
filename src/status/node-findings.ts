/** The findings in a node's STATS, with their codes. Only this file reads the sentences of older releases. */
import { FAILING_CALLS, FAILING_KINDS } from './failing-calls.js';
import { type Finding, type HealthReport, UNWRITABLE } from './health.js';
import { QUOTAS_IGNORED } from './quotas.js';

export interface FindingStats {
  /** Missing up to 0.6.0. */
  readonly findings?: Pick<HealthReport, 'reasons' | 'warnings'>;
  /** The texts of the same findings. */
  readonly reasons?: readonly string[];
  readonly warnings?: readonly string[];
}

/** Its code is missing if the finding is from an older release, and gets no treatment of its own. */
export type NodeFinding = Omit<Finding, 'code'> & Partial<Pick<Finding, 'code'>>;
export type NodeFindings = Readonly<Record<'reasons' | 'warnings', readonly NodeFinding[]>>;

/** The words with which every release up to 0.6.0 begins a finding. */
const BEGINNINGS: readonly (readonly [string, Finding['code']])[] = [
  ['joining:', 'joining'],
  ['returning:', 'returning'],
  ['draining:', 'draining'],
  ['not a member yet:', 'not-a-member'],
  ['away:', 'away'],
  ['starting', 'starting'],
  [UNWRITABLE, 'registry-unwritable'],
  [QUOTAS_IGNORED, 'quotas-ignored'],
  ...FAILING_KINDS.map((kind) => [FAILING_CALLS[kind].text, kind] as const),
];

export function findingsIn({ findings, reasons = [], warnings = [] }: FindingStats = {}): NodeFindings {
  return findings ?? { reasons: reasons.map(findingOfOldNode), warnings: warnings.map(findingOfOldNode) };
}

function findingOfOldNode(text: string): NodeFinding {
  const [beginning, code] = BEGINNINGS.find(([words]) => text.startsWith(words)) ?? [];
  if (code !== 'quotas-ignored') return { text, ...(code && { code }) };
  return { code, text, nodes: text.slice(`${beginning}: `.length).split(', ') };
}
