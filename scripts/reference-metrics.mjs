/** The page of a node's metrics, from the tables that `/metrics` serves. */
import { code, prose, table } from './reference-markdown.mjs';

const INTRODUCTION = `# Metrics

Every node serves these metrics at \`/metrics\` on its HTTP port, together with Node's usual \`process_*\` and
\`nodejs_*\` metrics for its primary process. [Monitoring](../operating/monitoring.md#alerts) shows how to scrape them.
The client has [metrics of its own](../client/testing.md).

Every node reports the \`henge_lost_slots_total\` of the whole cluster, so take its \`max\`. \`henge status --memory\`
explains the kinds of \`henge_memory_bytes\`. Counters survive a worker's death, but those of connections and CPU time
may lack its last two seconds.`;

const RELAY = `## Links between regions

Only clusters with [links](../operating/regions.md) have these. Every node reports them for its whole cluster, so do not
sum them over nodes.`;

const CERTIFICATES = `## Certificates

The label \`certificate\` says what expires:

- \`node\` is \`--tls-cert\`, and \`authority\` is the first authority in its chain.
- \`trusted\` is the next other authority in \`--tls-ca\`. Remove one that nobody needs.
- \`registry\` is the chain of the etcd member or API server in use. A renewal shows within about five minutes.
- \`region:NAME\` and \`region-authority:NAME\` are the client certificate and the authority of a link to a region.`;

export function metricsPage({ describeMetrics }) {
  const { node, relay } = describeMetrics();
  return [INTRODUCTION, tableOf(node), CERTIFICATES, RELAY, tableOf(relay)].join('\n\n');
}

function tableOf(metrics) {
  const rows = metrics
    .toSorted((a, b) => a.name.localeCompare(b.name, 'en'))
    .map(({ name, type, labelNames, help }) => [code(name), type, labelNames.map(code).join(', '), prose(help)]);
  return table(['metric', 'type', 'labels', 'meaning'], rows);
}
