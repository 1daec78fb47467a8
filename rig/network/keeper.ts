/**
 * A keeper is a shell that holds something of the kernel's for this process, and gives it back when its input ends.
 * The input also ends when this process is killed, which an `exit` listener would miss.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import type { Socket } from 'node:net';
import { text } from 'node:stream/consumers';

export interface Keeper {
  readonly pid: number;
  /** The line that the command printed. */
  readonly greeting: string;
  /** Resolves when the keeper has cleaned up. */
  release(): Promise<void>;
}

/** The command prints a line when it is ready, and then reads its input. It does not keep this process alive. */
export async function startKeeper(command: string, ...words: readonly string[]): Promise<Keeper> {
  // A signal to our process group must not reach it.
  const child = spawn(command, words, { detached: true });
  const ended = once(child, 'exit');
  const errors = text(child.stderr);
  const greeting = await Promise.race([once(child.stdout, 'data'), ended.then(() => undefined)]);
  if (greeting === undefined) throw new Error(`${command} failed: ${await errors}`);
  child.unref();
  for (const stream of child.stdio) (stream as Socket).unref();
  return {
    pid: child.pid as number,
    greeting: String(greeting).trim(),
    async release() {
      child.ref();
      child.stdin.destroy();
      await ended;
    },
  };
}
