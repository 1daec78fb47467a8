/** Measures how full a worker's sockets and its I/O thread are. status/overload.ts judges that. */
import { readdirSync, readFileSync } from 'node:fs';
import { type Pressure, QUEUED_BYTES_MIN, ROUND_MS, SAMPLES_PER_ROUND } from '../../status/overload.js';
import type { SlotSample } from '../../status/reports.js';
import type { NativeWorker, QueuedBytes, SocketTraffic } from '../../store/index.js';
import { Beat } from '../../system/clock.js';

export class PressureMeter {
  #queues: readonly QueuedBytes[] = [];
  /** Runs only under load, so that an idle worker sleeps. */
  #beat: Beat | undefined;
  #thread: string | undefined;
  #busySeconds = 0;

  constructor(private readonly native: Pick<NativeWorker, 'queuedBytes'>) {}

  /** Takes the traffic since the last call. */
  read(sockets: readonly SocketTraffic[], { seconds, requests }: SlotSample): Pressure {
    const rate = (bytesOf: (socket: SocketTraffic) => number): number =>
      sockets.reduce((sum, socket) => sum + bytesOf(socket), 0) / seconds;
    const requestRate = rate((one) => (one.isClient ? one.receivedBytes : 0));
    const servingRate = rate((one) => (one.isReplication ? 0 : one.sentBytes + one.receivedBytes));
    const replicationRate = rate((one) => (one.isReplication ? one.sentBytes : 0));
    this.#sampleIf(servingRate * seconds >= QUEUED_BYTES_MIN);
    const before = this.#busySeconds;
    this.#busySeconds = this.#readBusySeconds();
    const busyShare = requests > 0 || this.#beat ? (this.#busySeconds - before) / seconds : 0;
    return { queues: this.#queues, requestRate, servingRate, replicationRate, busyShare };
  }

  #sampleIf(hasLoad: boolean): void {
    if (hasLoad) {
      this.#beat ??= new Beat(ROUND_MS / SAMPLES_PER_ROUND, () => {
        this.#queues = [this.native.queuedBytes(), ...this.#queues].slice(0, SAMPLES_PER_ROUND);
      });
      return;
    }
    this.#beat?.close();
    this.#beat = undefined;
    this.#queues = [];
  }

  /** The wait for a processor counts too, which includes the time for which a container's limit held the thread. */
  #readBusySeconds(): number {
    const read = (thread: string | undefined, file: string) =>
      readFileSync(`/proc/self/task/${thread}/${file}`, 'utf8');
    try {
      this.#thread ??= readdirSync('/proc/self/task').find((thread) => read(thread, 'comm') === 'henge-io\n');
      const [ranNs = 0, waitedNs = 0] = read(this.#thread, 'schedstat').split(' ').map(Number);
      return (ranNs + waitedNs) / 1e9;
    } catch {
      // A sandbox does not tell, or no file descriptor is free.
      return this.#busySeconds;
    }
  }
}
