/** A Henge cluster as a side of the run. */
import { Henge } from '../../client/index.js';
import { versionText } from '../../formats/wording.js';
import { Limit } from '../../protocol/index.js';
import { COMMIT, VERSION } from '../../system/version.js';
import { assessCluster, type ClusterReport, type NodeReport, readCluster } from '../report.js';
import { bytes, count } from '../terminal.js';
import type { Job, Options } from './job.js';
import { evictionWarning } from './memory-check.js';
import type { Target, Usage } from './target.js';

export async function hengeTarget(cluster: Henge, job: Job, options: Options): Promise<Target> {
  const report = await assessCluster(cluster);
  const { nodes } = report;
  const each = (of: (node: NodeReport) => string) =>
    [...new Set(nodes.filter(({ isAnswering }) => isAnswering).map(of))].join(', ') || 'unknown';
  const silent = silentIn(report);
  const { levels: { ack = 'one', read = 'primary' } = {}, tags } = job.workload;
  const before = usageOf(report);
  return {
    contender: {
      id: 'henge',
      name: 'Henge',
      isHenge: true,
      server: `Henge ${each(versionText)}`,
      client: `henge ${versionText({ version: VERSION, commit: COMMIT })}`,
      nodes: nodes.length,
      copies: report.copiesMin,
      settings: {
        'Memory per node': each(({ memoryLimit }) => bytes(memoryLimit)),
        'Workers per node': each(({ workers }) => count(workers)),
        'Items before the run': count(before.items),
        TLS: options.tls || options.tlsCa || options.tlsCert || options.tlsName ? 'on' : 'off',
        Levels: `ack ${ack}, read ${read}`,
        ...(tags && { Tags: `${tags.perKey} of ${count(tags.count)} on each value` }),
      },
    },
    route: undefined,
    valueBytesMax: exceededLimitOf(cluster, job),
    before,
    warning: evictionWarning(job, report),
    notes: silent.length > 0 ? [`These nodes gave no statistics: ${silent.join(', ')}.`] : [],
    usage: () => readCluster(cluster).then(usageOf, () => undefined),
    async clear() {
      const errors: unknown[] = [];
      for (const prefix of job.cleared)
        await cluster
          .behind(prefix)
          .clear()
          .catch((error) => errors.push(error));
      if (errors.length > 0) throw errors[0];
    },
  };
}

/** Other sizes are the user's choice, so a write that is too large fails. */
function exceededLimitOf(cluster: Henge, { workload: { values } }: Job): number | undefined {
  const limit = Henge.routerOf(cluster).valueBytesMax ?? Limit.VALUE_BYTES_DEFAULT;
  return values.kind === 'traced' && values.bytes.some((size) => size > limit) ? limit : undefined;
}

const silentIn = ({ nodes }: ClusterReport): string[] =>
  nodes.filter(({ isAnswering }) => !isAnswering).map(({ name }) => name);

function usageOf(report: ClusterReport): Usage {
  const sum = (field: 'items' | 'bytes' | 'evictions') => report.nodes.reduce((total, node) => total + node[field], 0);
  const silent = silentIn(report).join(', ');
  const membership = `epoch ${report.epoch}${silent && `, without ${silent}`}`;
  return { items: sum('items'), bytes: sum('bytes'), evictions: sum('evictions'), membership };
}
