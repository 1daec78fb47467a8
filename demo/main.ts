/**
 * The demonstration: three nodes cache real cities from a slow origin. Under load, one node falls silent, one turns
 * slow, one joins, and one leaves.
 */
import { styleText } from 'node:util';
import { parseCommandLine, refuse } from '../rig/command-line.js';
import { readCluster } from '../src/cli/report.js';
import { usageLines } from '../src/cli/usage/lines.js';
import { readUsage } from '../src/usage/gather.js';
import { type DemoCluster, startCluster } from './cluster.js';
import { Origin } from './origin.js';
import { Show } from './show.js';
import { tellStory, Verification } from './story.js';
import { Traffic } from './traffic.js';
import { verify } from './verify.js';
import { balance, type Story, title } from './view.js';

const USAGE = `npm start                 runs the demonstration, then leaves its cluster and dashboard up until Ctrl-C
npm start -- --once       runs it and stops; exit status 0 only if nothing was lost and no request failed
npm start -- --seconds N  makes the load last N seconds, and until everything has been shown`;
const SECONDS_DEFAULT = 45;
/** When the node falls silent, as a fraction of the whole time. */
const KILL_AT = 0.13;

const say = (line: string) => process.stdout.write(`${line}\n`);

const { values: flags, positionals } = parseCommandLine(USAGE, {
  once: { type: 'boolean', default: false },
  seconds: { type: 'string', default: String(SECONDS_DEFAULT) },
});
const durationMs = Number(flags.seconds) * 1000;
if (positionals.length > 0) refuse(`The demonstration takes no argument '${positionals[0]}'.`, USAGE);
if (!(durationMs >= 1_000)) refuse(`--seconds takes a number from 1 on, not '${flags.seconds}'`, USAGE);

async function main(): Promise<number> {
  for (const line of title()) say(line);
  const cluster = await startCluster({ hasProxy: true }).catch((error: unknown) => {
    process.stderr.write(`${(error as Error).message}\n`);
    return undefined;
  });
  if (cluster === undefined) return 1;
  const stopping = new AbortController();
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.once(signal, () => stopping.abort());
  try {
    const isGood = await demonstrate(cluster, stopping.signal);
    if (!flags.once && !stopping.signal.aborted) await stayUp(cluster, stopping.signal);
    return isGood ? 0 : 1;
  } finally {
    await cluster.stop();
  }
}

/** Runs the load and the check, shows both, and resolves to whether all went well. */
async function demonstrate(cluster: DemoCluster, stopped: AbortSignal): Promise<boolean> {
  if (cluster.hasOtherPorts) say(`  The usual ports are taken; this cluster listens on ${cluster.seeds.join(', ')}.`);
  say(`  dashboard  ${styleText('bold', cluster.dashboard)}\n`);
  const origin = new Origin();
  const traffic = new Traffic(cluster.client, origin);
  const show = new Show({ client: cluster.client, traffic, origin, durationMs });
  const done = new AbortController();
  const verification = await Verification.begin(cluster.seeds);
  let telling = Promise.resolve<Story>({ isWhole: false, longestFallMs: 0, longestChangeMs: 0 });
  // The load goes on until the story has ended.
  const end = setTimeout(() => void telling.then(() => done.abort()), durationMs);
  const kill = setTimeout(() => {
    telling = tellStory({ cluster, show, traffic }, stopped, () => verification.expectNoFailures());
  }, durationMs * KILL_AT);
  const stop = () => done.abort();
  stopped.addEventListener('abort', stop, { once: true });
  show.begin();
  await traffic.run(done.signal);
  clearTimeout(end);
  clearTimeout(kill);
  const story = await telling;
  const frame = await show.end();
  const judged = await verification.end();

  // The check below reads every key, and those reads are not the visitors'.
  const usage = await readUsage(cluster.client).then(usageLines, (error: Error) => [error.message]);
  const verdict = await verify(cluster.client, traffic);
  const { nodes } = await readCluster(cluster.client);
  const memory = {
    items: nodes.reduce((sum, node) => sum + node.items, 0),
    bytes: nodes.reduce((sum, node) => sum + node.bytes, 0),
  };
  for (const line of balance({ frame, verdict, memory, story })) say(line);
  for (const line of judged.lines) say(`  ${line}`.trimEnd());
  say('');
  for (const line of [styleText('bold', 'henge usage'), '', ...usage, '']) say(`  ${line}`.trimEnd());
  return story.isWhole && judged.isGood && traffic.tally.failures === 0 && verdict.lost + verdict.wrong === 0;
}

async function stayUp(cluster: DemoCluster, stopped: AbortSignal): Promise<void> {
  const [first] = cluster.seeds;
  const seeds = cluster.hasOtherPorts ? ` --seeds ${first}` : '';
  const command = (words: string, remark: string) =>
    say(`    npx henge ${`${words}${seeds}`.padEnd(seeds.length + 16)} ${styleText('dim', remark)}`);
  say(`  The cluster is still up. Its dashboard: ${styleText('bold', cluster.dashboard)}`);
  say('  In another terminal, try');
  say('');
  command('status', 'the nodes and what they hold');
  command('ring', 'which node leads which part of the keys');
  command('get city:1', 'a city from the cache, if a visitor looked it up');
  command('usage', 'what fills the memory, and why reads miss');
  command('explain city:1', 'its size, age and copies, or why it is missing');
  command('bench', 'as much load as one client can make');
  command('top', 'what the nodes are doing, live');
  say('');
  say('  Ctrl-C stops everything.');
  const wish = new Promise<void>((resolve) => stopped.addEventListener('abort', () => resolve(), { once: true }));
  await Promise.race([wish, cluster.ended]);
}

process.exitCode = await main();
