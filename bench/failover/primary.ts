/**
 * Only the primary process of a node is killed. Its workers go on without it for longer than its lease. Then a new
 * daemon takes over their memory. Callers must notice nothing.
 */
import { PacedProcess } from '../load/paced-process.js';
import type { Context, Measurement } from '../suite.js';
import { BenchCluster } from '../targets/cluster.js';
import { figure, LEASE_MS, LOAD, ratePerSecond, sleep, sum, tell, WARM_UP_MS } from './load.js';

const VICTIM = 'b';
const ORPHANED_MS = LEASE_MS + 3_000;
/** Time for the old workers to end and for new ones to replace them. */
const ADOPTED_MS = 4_000;

export async function primaryFigures(context: Context): Promise<Measurement[]> {
  const cluster = await BenchCluster.start(context, { nodes: 3, rf: 2 });
  const node = cluster.node(VICTIM);
  const load = await PacedProcess.start(context, cluster.seeds, LOAD);
  await sleep(WARM_UP_MS);
  tell(context, 'primary process: before', await load.mark());
  await node.killPrimary();
  await sleep(ORPHANED_MS);
  const orphaned = await load.mark();
  tell(context, 'primary process: its workers serve on', orphaned);
  await node.start();
  await sleep(ADOPTED_MS);
  const adopted = await load.mark();
  tell(context, 'primary process: started again', adopted);
  const { verdict } = await load.stop();
  const origins = node.log.filter(({ event }) => event === 'arena').map(({ origin }) => origin);
  context.note(`memory of node ${VICTIM}: ${origins.join(', then ')}`);
  const epochs = cluster.log.filter(({ event }) => event === 'topology');
  await cluster.stop();

  const phases = [orphaned, adopted];
  return [
    figure('failover.primary.rate', 'requests/s', Math.min(...phases.map(ratePerSecond))),
    figure('failover.primary.failedReads', 'reads', sum(phases.map(({ failedReads }) => failedReads))),
    figure('failover.primary.failedWrites', 'writes', sum(phases.map(({ failedWrites }) => failedWrites))),
    figure('failover.primary.lost', 'writes', verdict.lostWrites),
    figure(
      'failover.primary.newMemories',
      'memories',
      origins.slice(1).filter((origin) => origin !== 'adopted').length,
    ),
    figure('failover.primary.epochs', 'epochs', new Set(epochs.map(({ epoch }) => epoch)).size - 1),
  ];
}
