/** The way of a worker's output to the network. It takes a moment, so a process that is killed loses its last bytes. */
import type { Machine, Socket } from './parts.js';

/** The longest time between a native call and the moment its output leaves. */
const LEAVE_MS_MAX = 0.05;
/** Process time that a block costs, besides the time for its bytes. Output waits for it. */
const CHUNK_MS = 0.01;
const BYTES_PER_MS = 100_000;

export class Output {
  /** The process is busy until then, on the world's clock. */
  #busyUntilMs = 0;

  constructor(
    private readonly node: Machine,
    private readonly sockets: ReadonlyMap<number, Socket>,
    /** Runs a callback in the process, unless it is dead by then. */
    private readonly later: (delayMs: number, run: () => void) => void,
  ) {}

  /** The process runs a block of so many bytes. */
  spend(bytes: number): void {
    const { nowMs } = this.node.world.schedule;
    this.#busyUntilMs = Math.max(this.#busyUntilMs, nowMs) + CHUNK_MS + bytes / BYTES_PER_MS;
  }

  write(connection: number, bytes: Buffer): void {
    const socket = this.sockets.get(connection);
    if (socket === undefined) return;
    socket.leaving.push(bytes);
    if (socket.linkedNumber !== 0) this.node.world.moves.sent(this.node, bytes);
    const busyMs = Math.max(0, this.#busyUntilMs - this.node.world.schedule.nowMs);
    this.later(busyMs + this.node.random.next() * LEAVE_MS_MAX, () => {
      const next = socket.leaving.shift();
      if (next !== undefined && !socket.isLost) socket.end.write(next);
    });
  }

  /** Calls `close` when the connection's last bytes have left. */
  finish(connection: number, close: () => void): void {
    this.later(LEAVE_MS_MAX, () => {
      if (this.sockets.get(connection)?.leaving.length) this.finish(connection, close);
      else close();
    });
  }
}
