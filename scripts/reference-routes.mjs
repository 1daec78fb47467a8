/**
 * The page of HTTP routes. The paths are the string and regular expression literals by which src/daemon/http routes
 * requests, and each needs a description here.
 */
import { readdirSync, readFileSync } from 'node:fs';
import ts from 'typescript';
import { code, demandDescriptions, table } from './reference-markdown.mjs';

const FOLDER = new URL('../src/daemon/http/', import.meta.url);

const INTRODUCTION = `# HTTP routes and JSON reports

Every node serves these routes at its \`--http\` address. With \`--users\`, all but \`/livez\` and \`/readyz\` need
[a user's name and password](../operating/security.md), as \`Authorization: Basic\`. With \`--tls-client-auth\`, they
need [a certificate](../operating/security.md#local-callers). An error is JSON with the field \`error\`.`;

const READS = {
  '/': 'The dashboard. `/#NAME` shows one node',
  '/livez': '200 while the primary process runs',
  '/readyz': '200 while the node serves, and otherwise 503 with [`reasons`](findings.md#why-a-node-is-not-ready)',
  '/metrics': '[Prometheus metrics](metrics.md)',
  '/v1/cache/KEY': '[A value](../integrations/http-cache.md). It also takes PUT and DELETE',
  '/v1/cluster': 'The [status](#status) of all members, and recent events in `happened`',
  '/v1/topology': 'The members and the epoch',
  '/v1/rebalance': 'The [progress of a rebalance](#rebalancing)',
  '/v1/regions': 'The [links to other regions](#regions)',
  '/v1/slots': 'The [leader of each slot](#slots)',
  '/v1/history': "Each node's counters, now and for every half minute of the last hour",
  '/v1/load': "Each node's [share of the load](#load), in `load`",
  '/v1/refusals': 'The [Redis commands that were refused](#refused-commands) in the last hour, in `refusals`',
  '/v1/traffic': 'The [busiest clients, keys and slots](#traffic)',
  '/v1/usage': 'The [usage](#usage) of the keys that the user may read, from a smaller sample than `henge usage`',
  '/v1/explain?key=KEY':
    'The [explanation](api.md#explanation) of a key that the user may read, and its text in `lines`',
};

const COMMANDS_TEXT = `## Commands

Commands need the role \`admin\`, and the header \`x-henge-operator\` with any value, which prevents cross-site
requests. They respond with 202 and do not wait for the change to end. A refusal is 409 with the reason.

\`\`\`sh
curl -X POST -H 'x-henge-operator: 1' http://127.0.0.1:7480/v1/members/node-3/drain
\`\`\``;

const COMMANDS = {
  '/v1/members/NAME/drain': 'Drains the member. The response has [`warnings`](findings.md#warnings-before-a-change)',
  '/v1/members/NAME/drain/plan': 'Responds with 200 and those warnings, and changes nothing',
  '/v1/members/NAME/keep': 'Cancels a drain',
  '/v1/members/NAME/remove': 'Gives up a dead member',
  '/v1/members/NAME/weight?value=W': "Changes the member's weight. The response has `warnings`",
  '/v1/members/NAME/weight/plan?value=W': 'Responds with 200 and those warnings, and changes nothing',
  '/v1/members/NAME/demote': 'Lets other nodes lead its slots, and responds with the [demotion](#demotion)',
  '/v1/members/NAME/promote': 'Lets it lead again, with the same response',
  '/v1/rebalance/pause': 'Pauses the moves of data',
  '/v1/rebalance/resume': 'Resumes them',
  '/v1/rebalance/cancel': 'Cancels the membership change that is under way',
  '/v1/rebalance/rate?bytes-per-second=N': 'Limits what each node sends. 0 is no limit, and `default` its own option',
  '/v1/rebalance/rf?value=N': 'Changes the replication factor. With `&force` it does so even if nodes must evict',
  '/v1/rebalance/load': '[Swaps leaders](#leader-swaps) to even out the load. With `?dry-run` it only plans',
  '/v1/rebalance/auto/on': 'Lets the coordinator swap leaders by itself',
  '/v1/rebalance/auto/off': 'Turns that off',
};

export function routesPage() {
  const files = readdirSync(FOLDER, { recursive: true }).filter((name) => name.endsWith('.ts'));
  demandDescriptions({
    found: files.flatMap((name) => pathsIn(readFileSync(new URL(name, FOLDER), 'utf8'))),
    described: Object.keys({ ...READS, ...COMMANDS }).map((route) => route.replace(/\?.*|KEY$/, '')),
    where: 'scripts/reference-routes.mjs',
  });
  const rowsOf = (routes) => Object.entries(routes).map(([route, text]) => [code(route), text]);
  const [reads, commands] = [table(['GET', 'response'], rowsOf(READS)), table(['POST', 'effect'], rowsOf(COMMANDS))];
  return [INTRODUCTION, reads, COMMANDS_TEXT, commands].join('\n\n');
}

export function pathsIn(source) {
  const paths = [];
  const visit = (node) => {
    if (ts.isStringLiteralLike(node) && /^\/(?!proc\/)/.test(node.text)) paths.push(node.text);
    if (ts.isRegularExpressionLiteral(node) && node.text.startsWith('/^\\/')) {
      paths.push(...alternativesOf(node.text.replace(/^\/\^|\$?\/\w*$|\\/g, '').replaceAll('([^/]*)', 'NAME')));
    }
    ts.forEachChild(node, visit);
  };
  visit(ts.createSourceFile('source.ts', source, ts.ScriptTarget.Latest));
  return paths;
}

/** `/a/(b|c)` becomes `/a/b` and `/a/c`. */
function alternativesOf(pattern) {
  const [group, choices] = /\(([^()]*)\)/.exec(pattern) ?? [];
  if (group === undefined) return [pattern];
  return choices.split('|').flatMap((choice) => alternativesOf(pattern.replace(group, choice)));
}
