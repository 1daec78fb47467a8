/** The page of findings. The codes come from the union types that the source uses, and each needs a meaning here. */
import { code, demandDescriptions, table } from './reference-markdown.mjs';

const INTRODUCTION = `# Findings

A finding has a stable \`code\` for scripts, and a text for people that may change.
The [runbooks](../operating/runbooks.md) say what to do.`;

const CLUSTER = {
  title: 'Findings of a cluster',
  type: 'src/status/assessment.ts#ClusterFinding.code',
  text: `\`henge status\`, \`top\`, \`doctor\`, \`/v1/cluster\` and the dashboard show these. Those marked as a problem
need an operator. The others are warnings, which follow from a problem, pass by themselves, or can wait.`,
  meanings: {
    'no-majority':
      '**Problem.** The cluster refuses all calls, and ' +
      '[waits for silent members](../operating/runbooks.md#most-nodes-are-silent)',
    'no-failover': '**Problem.** No node reaches [the registry](../operating/runbooks.md#the-registry-was-lost)',
    'no-answer': '**Problem.** A member does not respond. It is only a warning if a cut link explains it',
    'kept-out': '**Problem.** A node runs a release that is [too old](../operating/upgrading.md) for the cluster',
    'not-serving': '**Problem.** A member [is not ready](#why-a-node-is-not-ready), outside a planned change',
    'cut-link': '**Problem.** A running member cannot reach another, and neither has stepped aside',
    'calls-failing': '**Problem.** Members serve, but [keep refusing a kind of call](#calls-that-keep-failing)',
    'items-hidden': '**Problem.** A member may have missed writes, and hides older items until other nodes return',
    'registry-unwritable': '**Problem.** The registry refuses writes, so failover cannot work',
    'protected-full': "**Problem.** A member's protected share is full, and it refuses new protected items",
    'protected-nearly-full': "A member's protected share is at least seven eighths full",
    'protected-at-risk': "A member's protected share would overflow if another member died",
    'reserve-full': "A member's reserve has no room for more indexes, Redis locks, counters or bentocache markers",
    'index-lost': 'A set or another index has lost members. Acknowledge that, and flush the database that it names',
    'writes-lost': 'Writes may have been lost in the last week. `henge losses --acknowledge` ends the warning',
    'registry-member-down':
      'A [member of etcd](../operating/runbooks.md#a-member-of-etcd-is-down) is down, or the named nodes cannot use it',
    'node-lost': 'The cluster gave a member up within the last day, and it has not joined again',
    'under-replicated': 'Some slots have fewer complete copies than the replication factor',
    overloaded: 'Clients [fill](../operating/runbooks.md#overload) a network link, replication or a processor',
    'slow-node': 'A member is much slower than the others, or is still demoted for that',
    'slow-link': 'The link between two members is slow, and neither is to blame',
    'replica-lag': "A member's replicas lag behind their leaders, and serve no `nearest` reads",
    'node-warning': 'A member has a [warning](#warnings-of-a-node), may lack writes, or waits for a manual demotion',
    'hash-tag': '[Hash tags](../concepts/placement.md#hash-tags) fill some nodes much more than others',
    'redis-refused': 'Members have refused Redis commands in the last hour',
    'users-differ': 'The nodes have different users, rights or passwords',
    'value-limits-differ': 'The named members cannot store, or refuse, the largest values that others hold or accept',
    'region-behind': 'Invalidations from another region arrive late',
    'region-unfollowed': 'The link to another region fails',
    'region-misses': 'The lag of a link exceeds its `--max-lag`, so the shared keys are misses',
    'region-gap': 'The shared keys were cleared recently, because invalidations may have been missed',
    'region-log-full': 'The log for other regions has nearly reached `--region-log`',
    'follower-silent': 'A region that follows this one has stopped reporting',
    'sets-bounce': "Two regions keep setting the same keys, and so delete each other's values",
    'relay-failing': 'The relay fails, so invalidations may not cross to or from other regions',
  },
};

const REASONS = {
  title: 'Why a node is not ready',
  type: 'src/status/health.ts#ReasonCode',
  text: `While one of these holds, \`/readyz\` responds with 503 and has its text in \`reasons\`. The log has the codes,
and marks changes with the events \`not-serving\` and \`serving-again\`.`,
  meanings: {
    starting: 'The node has not finished its start',
    'not-a-member': 'It waits for the coordinator to admit it',
    'no-member-lives': 'No member is running to admit it. Start one, or give them up with `henge remove`',
    'cluster-full':
      'The cluster has [no room for another member](limits.md#members-and-memory), ' +
      'or has [values that are too large](../concepts/memory.md#large-values-on-small-nodes) for this node',
    joining: 'It waits for the data of its slots',
    away: 'Its slots have failed over, and the coordinator has not taken it back yet',
    returning: 'It is catching up with the writes that it missed',
    draining: 'It is about to stop',
    'no-worker': 'None of its workers responds',
    orphaned:
      'Its primary process is gone, and HTTP with it. Its workers serve for ten more minutes. Start the node again',
    'cut-off': 'It has stepped aside for a [broken link](../operating/runbooks.md#a-link-is-broken), or cannot join',
    'no-majority': 'At least half of the members do not respond to it, so it refuses all calls',
    fenced: 'It has lost its lease under `--on-partition fence`, and refuses writes',
    'certificate-invalid': 'Its certificate is not valid, so clients and nodes refuse new connections',
    'clock-off': 'Its clock is too far from those of the other nodes for it to lead slots',
  },
};

const WARNINGS = {
  title: 'Warnings of a node',
  type: 'src/status/health.ts#WarningCode',
  text: 'The node still serves. `/readyz` has the texts in `warnings`.',
  meanings: {
    'no-lease': 'The registry does not respond, or has dropped the node. Its slots may fail over',
    'registry-unwritable': 'The registry refuses writes, so failover and restarts cannot work',
    'registry-member-down': 'A member of etcd does not respond to the node, or is cut off from the others',
    'broken-link': 'The node cannot connect to a member',
    'certificate-expiring': 'A [certificate](metrics.md#certificates) expires soon',
    'certificate-not-renewed': 'The changed TLS files cannot be used. Replace them before a restart',
    'certificate-unfit': 'The certificate fails for new connections between nodes. Restart no node',
    'users-file': 'The file of `--users` is invalid. The old users stay, and a restart would fail',
    'secret-file': 'A restart would fail with the present `--secret-file`',
    'sets-off': 'A member of the last release, even an absent one, keeps sets and large collections off',
    'cluster-port-missing': 'The node has `--redis-cluster`, and another member lacks it or names the same address',
    'scripts-differ': 'The members differ in `--scripts`, or one of the last release has scripts off',
    'quota-file': "The node's `--quota-file` is invalid, or not in force",
    'quota-prefix': 'A prefix in that file looks like a mistake',
    'quotas-damaged': "The registry's record of quotas is damaged. `henge quota set` writes it anew",
    'clocks-differ': 'There is a large clock skew between this machine and another node',
    'clock-jumped': "The machine's clock was set. TTLs end about 10 % early or late until the node has adjusted",
  },
};

const FAILING = {
  title: 'Calls that keep failing',
  type: 'src/status/failing-calls.ts#FailingKind',
  text: 'A node adds one of these to its warnings when it has refused such calls for several seconds.',
  meanings: {
    'too-few-copies': 'Too few copies can confirm writes, or reads at `quorum`',
    'out-of-memory': 'Writes find no memory',
    'protection-refused': 'The protected share has no room for protected writes',
    'connections-refused': 'Connections are refused or dropped at a [limit](limits.md#connections)',
  },
};

const USAGE = {
  title: 'Usage and predictions',
  type: 'src/usage/report.ts#UsageNote.code',
  text: `\`henge usage --json\` has these in \`findings\`, \`incomplete\` and \`curveNotes\`. \`henge plan --json\` has
them in \`hitRatioNotes\`, beside \`hitRatioBefore\` and \`hitRatioAfter\`.`,
  meanings: {
    'pushed-out': 'A large group pushes a small one out of the memory. The text proposes a quota',
    'at-maximum': 'A group misses because of its own maximum',
    'hash-tag': 'Hash tags keep keys from spreading over the nodes',
    'never-read': 'A large group is mostly never read',
    'most-misses': 'One group has most of the misses',
    'more-memory': 'More memory would raise the hit ratio',
    evictions: 'Reads miss evicted keys, but more memory is not the cure',
    'enough-memory': 'Few reads miss an evicted key',
    'little-traffic': 'There are too few reads for a prediction',
    away: 'A node is down, so its figures are missing',
    'no-answer': 'A node did not respond',
    'old-clients': 'Some clients do not report invalidated values, so those reads count as hits',
    'no-history': 'A node started recently, so earlier removals may count as `absent`',
    rebalancing: 'Slots are moving, so a few items may count twice or not at all',
    quotas: 'The prediction ignores quotas',
    'assumed-memory': 'A new node is assumed to have as much memory for its weight as the others',
    'beyond-curve': 'The memory per slot changes more than fourfold, so the hit ratio may change more than predicted',
  },
};

const CHANGES = {
  title: 'Warnings before a change',
  type: 'src/cluster/operator.ts#ChangeWarning.code',
  text: `A drain, a new weight or a stop can cause these. Commands print them to standard error, and on a terminal ask
for confirmation if items will not fit. Nodes log them as \`change-warning\`.`,
  meanings: {
    memory: 'Not all items will fit, so some will be evicted',
    protected: 'A node would hold more than its `--max-protected`',
    'large-values': "A remaining member cannot store the cluster's largest values",
    'unknown-memory': 'A member did not respond, so its memory is unknown',
    quorum: 'Too few nodes remain for calls at `quorum` or `all`',
    all: 'Too few nodes remain for writes at `all`',
  },
};

const STOPS = {
  title: 'henge prepare-stop',
  type: 'src/cli/prepare-stop.ts#Verdict.code',
  text: `With \`--json\` the command prints \`mayStop\`, \`code\`, \`reason\`, \`warnings\`, and in \`staying\` the
running members that are not about to stop.`,
  meanings: {
    spared: '**May stop.** The other nodes have all its items',
    down: '**May stop.** The node is down already',
    'not-a-member': '**May stop.** The node is not a member',
    unreplicated:
      '**May stop,** since waiting cannot help. Its items are lost unless it has an `--arena` or is drained',
    turn: 'Another node is about to stop',
    checking: 'The other nodes are being checked',
    'member-down': 'Another member is down, and must first return or be given up',
    syncing: 'A member does not have all its copies yet',
    rebalance: 'A rebalance is under way',
    paused: 'A rebalance is paused',
    'bad-files': 'The node could not start again with its users, secret or TLS files. `--ignore-files` overrides this',
    'only-copy': 'The node is the last member of a larger cluster',
    'no-registry': 'The registry does not respond, or refuses writes',
    'no-answer': 'The node does not respond',
  },
};

const FAULTS = {
  title: 'henge verify',
  type: 'src/cli/verify/findings.ts#Fault',
  text: `The verdict is the first of these that occurred and that \`--allow\` does not accept, or \`passed\`. A missing
key is lost if it was protected from eviction, or if no node has evicted items. Otherwise it is \`evicted\` if a node
remembers that, and else \`unexplained\`. The verdict is \`unjudged\` if a key is unexplained or cannot be read at the
end, if there are as many evictions as keys, or if no write was acknowledged. Only \`passed\` exits with 0.`,
  meanings: {
    lost: 'An acknowledged write, delete or increment is gone, and is still gone half a second later',
    foreign: 'A value was read that was never written or was refused, or an increment counted twice',
    stale: 'An older value was read, and then the right one',
    failed: 'A call ended with an error',
    slow: 'A call took longer than `--slow-ms`',
  },
};

const SECTIONS = [CLUSTER, REASONS, WARNINGS, FAILING, USAGE, CHANGES, STOPS, FAULTS];

export const FINDING_TYPES = SECTIONS.map(({ type }) => type);

export function findingsPage({ stringsOf }) {
  const sections = SECTIONS.flatMap(({ title, type, text, meanings }) => {
    const where = `scripts/reference-findings.mjs ("${title}")`;
    demandDescriptions({ found: stringsOf(type), described: Object.keys(meanings), where });
    const rows = Object.entries(meanings).map(([name, meaning]) => [code(name), meaning]);
    return [`## ${title}`, text, table(['code', 'meaning'], rows)];
  });
  return [INTRODUCTION, ...sections].join('\n\n');
}
