/** The page of a node's metrics, from the tables that `/metrics` serves. */
import { code, prose, table } from './reference-markdown.mjs';

const INTRODUCTION = `# Metrics

Every node serves these metrics at \`/metrics\` on its HTTP port, together with Node's usual \`process_*\` and
\`nodejs_*\` metrics for its primary process. [Monitoring](../operating/monitoring.md#alerts) shows how to scrape them.
The client has [metrics of its own](../client/client-metrics.md).`;

const RELAY = `## Links between regions

Only clusters with [links](../operating/regions.md) have these. Every node reports them for its whole cluster, so do not
sum them over nodes.`;

export function metricsPage({ describeMetrics }) {
  const { node, relay } = describeMetrics();
  return [INTRODUCTION, tableOf(node), RELAY, tableOf(relay)].join('\n\n');
}

function tableOf(metrics) {
  const rows = metrics
    .toSorted((a, b) => a.name.localeCompare(b.name, 'en'))
    .map(({ name, type, labelNames, help }) => [code(name), type, labelNames.map(code).join(', '), prose(help)]);
  return table(['metric', 'type', 'labels', 'meaning'], rows);
}
