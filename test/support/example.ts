/** An app of examples/, started by its command. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { ROOT } from '../../rig/paths.js';

export interface RunningExample extends AsyncDisposable {
  /** The URLs of the instances, without a slash at the end. */
  readonly urls: readonly [string, string];
  readonly dashboard: string;
  /** The cluster, as the instances get it in HENGE_URL. */
  readonly hengeUrl: string;
  /** The URL that the command has printed after a label, without a slash at the end. */
  printed(label: string): string;
  /** Everything that the command and the app have printed. */
  output(): string;
  /** Presses Ctrl-C, and resolves when every process that prints has ended. */
  stop(): Promise<void>;
}

/** Runs `npm run example -- NAME`, and resolves when it has printed its URLs. */
export async function startExample(name: string, variables: NodeJS.ProcessEnv = {}): Promise<RunningExample> {
  // Vitest sets NODE_ENV to 'test', which a user's shell does not.
  const env = { ...process.env, NODE_ENV: undefined, ...variables };
  const child = spawn('npm', ['run', '--silent', 'example', '--', name], { cwd: ROOT, env, detached: true });
  const closed = once(child, 'close');
  let output = '';
  const interrupt = () => void process.kill(-Number(child.pid), 'SIGINT');
  process.once('exit', interrupt);
  child.once('exit', () => process.off('exit', interrupt));
  await new Promise<void>((resolve, reject) => {
    for (const stream of [child.stdout, child.stderr]) {
      stream.on('data', (bytes: Buffer) => {
        output += bytes.toString();
        if (output.includes('Ctrl-C stops everything')) resolve();
      });
    }
    closed.then(() => reject(new Error(`the example did not start:\n${output}`)), reject);
  });
  const printed = (label: string) => new RegExp(`^  ${label} +(\\S+?)/?$`, 'm').exec(output)?.[1] ?? '';
  const stop = async () => {
    if (child.exitCode === null && child.signalCode === null) interrupt();
    await closed;
  };
  return {
    urls: [printed('instance 1'), printed('instance 2')],
    dashboard: printed('dashboard'),
    hengeUrl: printed('cluster'),
    printed,
    output: () => output,
    stop,
    [Symbol.asyncDispose]: stop,
  };
}
