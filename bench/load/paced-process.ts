/**
 * The paced load in its own process, so that the client does not share a thread with the code that kills nodes and
 * reads logs. Keys are grouped by the node that leads them when the load begins.
 */
import { type ChildProcess, fork, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import type { Audit } from '../../src/bench/ledger/index.js';
import { whereIs } from '../../src/cli/report.js';
import { type ConnectOptions, Henge } from '../../src/index.js';
import { compiledScript } from '../paths.js';
import type { Context } from '../suite.js';
import { pinned } from '../targets/process.js';
import { type CallersName, connectCallers } from './callers.js';
import { keyNames, PacedLoad, type PacedOptions, type Phase } from './paced.js';

interface Order {
  readonly callers: CallersName;
  readonly seeds: readonly string[];
  readonly load: PacedOptions;
  readonly options: ConnectOptions;
}

type Answer = { readonly kind: 'begun'; readonly leaders: readonly string[] } | Marked | Judged;
type Marked = { readonly kind: 'marked'; readonly phase: Phase };
type Judged = { readonly kind: 'judged'; readonly phase: Phase; readonly verdict: Audit };
type Wish = 'mark' | 'stop';

export class PacedProcess {
  private constructor(
    private readonly child: ChildProcess,
    /** Names of the nodes, in the order of the groups of a phase. */
    readonly leaders: readonly string[],
  ) {}

  /** Fills the keys and starts the load. Its process ends with the suite at the latest. */
  static async start(
    context: Context,
    seeds: readonly string[],
    load: PacedOptions,
    callers: CallersName = 'henge',
    options: ConnectOptions = {},
    core?: number,
  ): Promise<PacedProcess> {
    const order: Order = { callers, seeds, load, options };
    const child = forkScript(context, 'load/paced-process', [JSON.stringify(order)], core);
    const begun = await answerOf<Answer>(child);
    if (begun.kind !== 'begun') throw new Error('the load answered before it was asked');
    return new PacedProcess(child, begun.leaders);
  }

  /** Ends the current phase and begins the next one. */
  async mark(): Promise<Phase> {
    const answer = await this.#ask('mark');
    if (answer.kind !== 'marked') throw new Error(`the load answered ${answer.kind}`);
    return answer.phase;
  }

  /** Ends the load and reads all keys. */
  async stop(): Promise<{ readonly phase: Phase; readonly verdict: Audit }> {
    const answer = await this.#ask('stop');
    if (answer.kind !== 'judged') throw new Error(`the load answered ${answer.kind}`);
    return answer;
  }

  #ask(wish: Wish): Promise<Answer> {
    this.child.send(wish);
    return answerOf(this.child);
  }
}

/** Runs a script in a process that ends with the suite at the latest: on this core, or on all. */
export function forkScript(context: Context, name: string, words: readonly string[], core?: number): ChildProcess {
  const [execPath, ...execArgv] = pinned(core, [process.execPath, ...process.execArgv]);
  const child = fork(compiledScript(name), words, { execPath, execArgv });
  context.defer(() => void child.kill('SIGKILL'));
  return child;
}

/** Resolves to the next message of a process. @throws Error when it ends instead */
export async function answerOf<T>(child: ChildProcess): Promise<T> {
  const isOver = new AbortController();
  const { signal } = isOver;
  const ended = once(child, 'exit', { signal }).then(([status]) => {
    throw new Error(`the load ended with ${status}`);
  });
  ended.catch(() => undefined); // nobody waits for it after the answer
  try {
    const [answer] = (await Promise.race([once(child, 'message', { signal }), ended])) as [T];
    return answer;
  } finally {
    isOver.abort();
  }
}

async function serve({ callers, seeds, load, options }: Order): Promise<void> {
  // Real callers have machines of their own. This one would measure how long it waits for a processor itself, so it
  // becomes a real-time process where it may: as root.
  if (load.isOrdinary !== true) spawnSync('chrt', ['--rr', '--pid', '1', `${process.pid}`]);
  const client = await connectCallers(callers, seeds, options);
  const places = client instanceof Henge ? await whereIs(client, keyNames(load)) : [];
  const leaders = [...new Set(places.map(({ node }) => node))].sort();
  const groups = new Map(places.map(({ key, node }) => [key, leaders.indexOf(node)]));
  const paced = new PacedLoad(client, load, (name) => groups.get(name) ?? 0);
  await paced.fill();
  paced.start();
  // The harness is gone: end, or the load would disturb later measurements.
  process.on('disconnect', () => process.exit());
  const tell = (answer: Answer) => process.send?.(answer);
  process.on('message', async (wish: Wish) => {
    if (wish === 'mark') return tell({ kind: 'marked', phase: paced.mark() });
    await paced.stop();
    tell({ kind: 'judged', phase: paced.mark(), verdict: await paced.judge() });
    await client.close();
    process.disconnect();
  });
  tell({ kind: 'begun', leaders });
}

if (process.argv[1] === fileURLToPath(import.meta.url)) await serve(JSON.parse(process.argv[2] ?? '') as Order);
