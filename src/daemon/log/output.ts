/**
 * Standard output for a log that must never hold up its process: neither by a disk that is full or hangs, nor by a
 * closed terminal, nor by a reader that stands still. Lines that cannot be written are kept, and each new line tries to
 * write them too.
 */
import { constants, fstatSync, openSync, write, writeSync } from 'node:fs';
import { loadAddon } from '../../store/index.js';

/** The size of the lines that are kept. Later ones are lost. */
const UNWRITTEN_BYTES_MAX = 2 ** 20;

export class LogOutput {
  readonly #isFile = fstatSync(1).isFile();
  readonly #writeNow = openOutput(this.#isFile);
  readonly #unwritten: Buffer[] = [];
  #unwrittenBytes = 0;
  #isWriting = false;

  constructor() {
    // A write that is under way still ends.
    process.once('exit', () => this.#unwritten.slice(this.#isWriting ? 1 : 0).forEach(this.#writeNow));
  }

  write(line: string): void {
    const bytes = Buffer.from(line);
    if (this.#unwrittenBytes + bytes.length > UNWRITTEN_BYTES_MAX) return;
    this.#unwritten.push(bytes);
    this.#unwrittenBytes += bytes.length;
    if (!this.#isWriting) void this.#writeAll();
  }

  async #writeAll(): Promise<void> {
    this.#isWriting = true;
    for (let next = this.#unwritten[0]; next !== undefined; next = this.#unwritten[0]) {
      const written = await (this.#isFile ? writeToFile(next) : this.#writeNow(next));
      this.#unwrittenBytes -= written;
      if (written < next.length) {
        this.#unwritten[0] = next.subarray(written);
        break;
      }
      this.#unwritten.shift();
    }
    this.#isWriting = false;
  }
}

/** Leaves the waiting to another thread: O_NONBLOCK has no effect on files. Returns the number of bytes written. */
const writeToFile = (bytes: Buffer): Promise<number> =>
  new Promise((resolve) => write(1, bytes, (_, written) => resolve(written ?? 0)));

/**
 * Returns a function that writes what it can, and returns the number of bytes. Only a file may make it wait.
 *
 * It opens standard output anew where that is possible. Setting O_NONBLOCK on descriptor 1 would not last: it is shared
 * with the workers, and Node resets it whenever one of them starts or ends.
 */
function openOutput(isFile: boolean): (bytes: Buffer) => number {
  const { O_WRONLY, O_NONBLOCK, O_NOCTTY } = constants;
  let descriptor: number;
  try {
    // Two openings of a file would overwrite each other's lines.
    descriptor = isFile ? 1 : openSync('/proc/self/fd/1', O_WRONLY | O_NONBLOCK | O_NOCTTY);
  } catch {
    // A socket cannot be opened, nor a pipe or terminal of another user.
    const addon = loadAddon();
    return (bytes) => addon.writeNow(1, bytes);
  }
  return (bytes) => {
    try {
      return writeSync(descriptor, bytes);
    } catch {
      // There is no other place to report this to.
      return 0;
    }
  };
}
