/** Runs the `henge` command like a shell does: arguments, environment and input in, output and an exit status out. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { withoutHenge } from './daemon.js';
import { MAIN } from './paths.js';

export interface Finished {
  readonly status: number | null;
  readonly stdout: string;
  readonly stderr: string;
  /** Standard output as bytes. */
  readonly bytes: Buffer;
}

/** Runs `henge` with these arguments until it exits. `main` is the command of another release. */
export async function henge(
  words: readonly string[],
  environment: Record<string, string> = {},
  input: string | Uint8Array = '',
  main = MAIN,
): Promise<Finished> {
  const child = spawn(process.execPath, [main, ...words], { env: { ...withoutHenge(), ...environment } });
  const output: Buffer[] = [];
  let stderr = '';
  child.stdout.on('data', (chunk: Buffer) => output.push(chunk));
  child.stderr.on('data', (chunk: Buffer) => {
    stderr += chunk.toString();
  });
  // A command that does not read its input may end before it is written.
  child.stdin.on('error', () => undefined);
  child.stdin.end(input);
  const [status] = (await once(child, 'close')) as [number | null];
  const bytes = Buffer.concat(output);
  return { status, bytes, stdout: bytes.toString(), stderr };
}

export interface Command {
  (...words: readonly string[]): Promise<Finished>;
  /** Runs the command with this standard input. */
  fed(input: string | Uint8Array, ...words: readonly string[]): Promise<Finished>;
}

/** Returns a `henge` that has these seeds in HENGE_SEEDS. */
export function commandFor(seeds: string): Command {
  const environment = { HENGE_SEEDS: seeds };
  return Object.assign((...words: readonly string[]) => henge(words, environment), {
    fed: (input: string | Uint8Array, ...words: readonly string[]) => henge(words, environment, input),
  });
}
