/** Measures the load of one server, from one look to the next. */
import { performance } from 'node:perf_hooks';
import type { Connection } from '../connections.js';
import type { Load } from './balance.js';

export class LoadMeter {
  #since = performance.eventLoopUtilization();
  /** Weak, because a server that is not looked at must not collect closed connections. */
  #seen = new WeakSet<Connection>();
  #active = 0;

  /** The connection has used `/v1/cache`. */
  note(connection: Connection): void {
    if (this.#seen.has(connection)) return;
    this.#seen.add(connection);
    this.#active++;
  }

  /** The connection has moved, and counts for another server. */
  forget(connection: Connection): void {
    if (this.#seen.delete(connection)) this.#active--;
  }

  /** Ends a period, and begins the next. */
  take(): Load {
    const now = performance.eventLoopUtilization();
    const load = { busy: performance.eventLoopUtilization(now, this.#since).utilization, active: this.#active };
    this.#since = now;
    this.#seen = new WeakSet();
    this.#active = 0;
    return load;
  }
}
