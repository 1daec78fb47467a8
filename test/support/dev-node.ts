/** `henge dev` in a process of its own, and the nodes that the client's contract tests run against. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { withoutHenge } from '../../rig/daemon.js';
import { MAIN } from '../../rig/paths.js';
import { freePorts } from '../../rig/ports.js';
import { TestDaemon } from './daemon.js';

export interface ServedNode extends AsyncDisposable {
  readonly address: string;
}

export const NODE_KINDS = ['a real node', 'the development node'];

/** Starts one of NODE_KINDS. */
export const startNode = (kind: string, folder: string, ...words: string[]): Promise<ServedNode> =>
  kind === 'a real node' ? TestDaemon.start(folder, ...words) : startDev(['--in-memory', ...words]);

/** Resolves when the command has printed its greeting. */
export async function startDev(words: string[], { main = MAIN, env = {}, port = 0 } = {}) {
  const basePort = port || (await freePorts(1));
  const child = spawn(process.execPath, [main, 'dev', `--base-port=${basePort}`, ...words], {
    env: { ...withoutHenge(), ...env },
  });
  const closed = once(child, 'close');
  let output = '';
  await new Promise<void>((resolve, reject) => {
    const hear = (chunk: Buffer): void => {
      output += chunk;
      if (output.includes('Ctrl-C')) resolve();
    };
    for (const stream of [child.stdout, child.stderr]) stream.on('data', hear);
    child.on('close', () => reject(new Error(`henge dev ended: ${output}`)));
  });
  const stop = async (): Promise<void> => {
    child.kill('SIGINT');
    const [status] = await closed;
    if (status !== 0) throw new Error(`henge dev ended with status ${status}: ${output}`);
  };
  return { address: `127.0.0.1:${basePort}`, port: basePort, output, [Symbol.asyncDispose]: stop };
}
