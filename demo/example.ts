/**
 * Runs an app of examples/ as two instances on a cluster of three nodes, until Ctrl-C. scripts/example.mjs starts this.
 *
 * An app is described by its package.json: the script `build` runs once, if there is one, and without a cluster. The
 * script `start` runs for each instance, with PORT and HENGE_URL. The first instance prefers the port `config.port`.
 */
import { config, listens, name, portShift, runExample, Script, scripts, stopped, stopping } from './app.js';
import { portsFrom, startCluster } from './cluster.js';

const INSTANCES = 2;
/** Enough for pages of some megabytes. */
const MEMORY = '256mb';

async function main(): Promise<void> {
  if (scripts.build !== undefined) await build(scripts.build);
  stopping.signal.throwIfAborted();
  const cluster = await startCluster({ memory: MEMORY, portShift });
  const instances: Script[] = [];
  try {
    const HENGE_URL = `henge://${cluster.seeds.join(',')}`;
    const first = await portsFrom(config.port);
    const ports = Array.from({ length: INSTANCES }, (_, index) => first + index);
    for (const port of ports) instances.push(new Script(scripts.start, { PORT: String(port), HENGE_URL }));
    const failure = Promise.race([
      cluster.ended.then(() => Promise.reject(new Error('The cluster has ended.'))),
      ...instances.map(({ ended }) => ended.then(() => Promise.reject(new Error(`'${scripts.start}' has ended.`)))),
    ]);
    await Promise.race([Promise.all(ports.map(listens)), failure]);
    console.log(`\n  examples/${name} runs on three nodes:\n`);
    for (const [index, port] of ports.entries()) console.log(`  instance ${index + 1}  http://127.0.0.1:${port}/`);
    console.log(`  dashboard   ${cluster.dashboard}\n  cluster     ${HENGE_URL}\n\n  Ctrl-C stops everything.`);
    await Promise.race([stopped, failure]);
  } catch (error) {
    // Ctrl-C also cuts short the wait for an instance.
    if (!stopping.signal.aborted) throw error;
  } finally {
    await Promise.all(instances.map((instance) => instance[Symbol.asyncDispose]()));
    await cluster.stop();
  }
}

async function build(command: string): Promise<void> {
  await using script = new Script(command);
  if ((await Promise.race([script.ended, stopped])) !== 0) throw new Error(`'${command}' failed.`);
}

await runExample(main);
