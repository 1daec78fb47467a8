/** The part of the public surface that shows when Henge runs: commands, flags, routes, JSON fields and metrics. */
import { expect, vi } from 'vitest';
import { type Command, commandFor, henge } from '../../../rig/command.js';
import { Henge } from '../../../src/client/index.js';
import { TestCluster } from '../cluster.js';

/** Run in this order, each with --json. */
const COMMAND_LINES = [
  'rebalance load --dry-run',
  'set key value --ttl 1h',
  'get key',
  'ttl key',
  'touch key 2h',
  'invalidate tag',
  'incr counter',
  'scan',
  'usage --largest',
  'explain key',
  'explain missing',
  'delete counter',
  'status',
  'ring',
  'where key',
  'top --count 1 --interval 200ms',
  'plan --add c',
  'doctor',
  'losses',
  'quota set key --min 10%',
  'quota list',
  'quota remove key',
  'verify --duration 500ms --keys 20 --allow slow',
  'bench --duration 200ms --warmup 100ms --keys 100',
  'prepare-stop a --hold 1ms',
  'promote a',
  'rebalance status',
  'rebalance auto on',
];

/** Sent in this order. Commands that would change the members name one that does not exist. */
const REQUESTS = [
  'PUT /v1/cache/key?ttl=1h',
  'GET /v1/cache/key',
  'HEAD /v1/cache/key',
  'DELETE /v1/cache/key',
  'GET /v1/cache/missing',
  'GET /',
  'GET /livez',
  'GET /readyz',
  'GET /metrics',
  'GET /v1/topology',
  'GET /v1/rebalance',
  'GET /v1/cluster',
  'GET /v1/history',
  'GET /v1/refusals',
  'GET /v1/usage',
  'GET /v1/explain?key=missing',
  'POST /v1/rebalance/rate?bytes-per-second=1000000',
  'POST /v1/rebalance/pause',
  'POST /v1/rebalance/resume',
  'POST /v1/rebalance/cancel',
  'POST /v1/rebalance/auto/off',
  'POST /v1/rebalance/auto/on',
  'POST /v1/members/a/drain/plan',
  'POST /v1/members/a/weight/plan?value=2',
  'POST /v1/members/a/keep',
  'POST /v1/members/a/weight?value=1',
  'POST /v1/members/a/promote',
  'POST /v1/members/nobody/demote',
  'POST /v1/members/nobody/drain',
  'POST /v1/members/nobody/remove',
];

/** The values of these labels depend on the run. */
const OPEN_LABELS = ['le', 'version', 'node_version', 'commit', 'prefix'];

/** The subcommands of a command with their flags, variables and choices, from `--help`. */
export async function commandSurface(words: readonly string[] = []): Promise<string[]> {
  const { stdout } = await henge([...words, '--help']);
  const path = ['command henge', ...words].join(' ');
  const entriesOf = (title: RegExp): string[] =>
    stdout.split('\n\n').flatMap((section) => (title.test(section) ? section.split(/\n {2}(?=\S)/).slice(1) : []));
  const lines = entriesOf(/^(Arguments|Options):\n/).flatMap((entry) => {
    const [usage = '', ...rest] = entry.split(/\s{2,}/);
    const help = rest.join(' ');
    const flags = usage.match(/(?<=^|, )-[\w-]+/g) ?? [];
    const choices = /choices: ((?:"[^"]+"(?:, )?)+)/.exec(help)?.[1]?.split(', ').filter(Boolean) ?? [];
    const variables = /(?<=env: )\w+/.exec(help) ?? [];
    return [...flags, ...variables, ...choices.map((choice) => [...flags.slice(-1), choice].join(' '))];
  });
  const found = [path, ...lines.map((line) => `${path} ${line}`)];
  // The top level groups its commands by task.
  for (const entry of entriesOf(words.length === 0 ? /^(?!Options).+:\n/ : /^Commands:\n/)) {
    const [name = ''] = entry.split(' ');
    if (name !== 'help') found.push(...(await commandSurface([...words, name])));
  }
  return found;
}

/** Starts a cluster, and lists what its commands, routes and metrics show. */
export async function clusterSurface(): Promise<string[]> {
  await using cluster = await TestCluster.start('ab');
  await cluster.isInSync();
  const { http, address } = cluster.node('a');
  const command = commandFor(address);
  // Under an uneven load a plan would take a round of measurement.
  const found = await routeSurface(http, 'POST /v1/rebalance/load?dry-run');
  for (const line of COMMAND_LINES) {
    const words = line.split(' ');
    const { stdout, stderr } = await command(...words, '--json', '--deadline=10s');
    expect(stdout, `henge ${line}: ${stderr}`).not.toBe('');
    for (const text of stdout.trim().split('\n')) found.push(...fieldsOf(JSON.parse(text), `json henge ${words[0]} $`));
  }

  await using client = await Henge.connect({ seeds: address, deadlineMs: 10_000 });
  found.push(...fieldsOf(await client.stats('a'), 'json stats $'));
  // Nodes sample keys only while somebody looks at the traffic.
  await vi.waitFor(async () => {
    await Promise.all(Array.from({ length: 1_000 }, () => client.get('key')));
    const traffic = await routeSurface(http, 'GET /v1/traffic');
    for (const list of ['clients', 'keys', 'slots']) expect(traffic).toContain(`json GET /v1/traffic $.${list}[]`);
    found.push(...traffic);
  }, 30_000);
  found.push(...(await loadSurface(client, command, http)));
  for (const request of REQUESTS) found.push(...(await routeSurface(http, request)));
  // A scrape does not wait long for the usage, and the curve needs traffic.
  const metrics = await vi.waitFor(async () => {
    await Promise.all(Array.from({ length: 4_000 }, (_, at) => client.get(`key:${at}`)));
    const text = await (await fetch(`${http}/metrics`)).text();
    expect(text).toContain('henge_predicted_hit_ratio{');
    return text;
  }, 30_000);
  return [...found, ...metricsOf(metrics)];
}

/** The fields that appear only under load. */
async function loadSurface(client: Henge, command: Command, http: string): Promise<string[]> {
  const found: string[] = [];
  await vi.waitFor(async () => {
    await Promise.all(Array.from({ length: 1_000 }, () => client.get('key')));
    const shares = await routeSurface(http, 'GET /v1/load');
    expect(shares).toContain('json GET /v1/load $.load.slots[]');
    found.push(...shares);
  }, 30_000);
  for (const line of ['status', 'top --count 1 --interval 200ms']) {
    const words = line.split(' ');
    found.push(...fieldsOf(JSON.parse((await command(...words, '--json')).stdout), `json henge ${words[0]} $`));
  }
  // The fields of `limit` depend on the load of earlier commands.
  return found.filter((line) => !line.includes('.limit.'));
}

async function routeSurface(http: string, request: string): Promise<string[]> {
  const [method = '', target] = request.split(' ');
  const body = method === 'PUT' ? 'value' : null;
  const response = await fetch(`${http}${target}`, { method, body, headers: { 'x-henge-operator': 'test' } });
  const text = await response.text();
  const isJson = response.headers.get('content-type')?.startsWith('application/json');
  return [`route ${request} ${response.status}`, ...(isJson ? fieldsOf(JSON.parse(text), `json ${request} $`) : [])];
}

/** The path of every field. Its value is left out, and so is its type, since a figure may be null at times. */
function fieldsOf(value: unknown, path: string): string[] {
  if (Array.isArray(value)) return [path, ...value.flatMap((one) => fieldsOf(one, `${path}[]`))];
  if (typeof value !== 'object' || value === null) return [path];
  return [path, ...Object.entries(value).flatMap(([name, one]) => fieldsOf(one, `${path}.${name}`))];
}

/** Every metric with its type, and the labels of Henge's own. */
function metricsOf(text: string): string[] {
  const types = [...text.matchAll(/^# TYPE (.+)$/gm)].map(([, typed]) => `metric ${typed}`);
  const labels = [...text.matchAll(/^(henge_\w+)\{(.+)\}/gm)].flatMap(([, name, all = '']) =>
    [...all.matchAll(/(\w+)="[^"]*"/g)].map(
      ([pair, label = '']) => `metric ${name}{${OPEN_LABELS.includes(label) ? label : pair}}`,
    ),
  );
  return [...types, ...labels];
}
