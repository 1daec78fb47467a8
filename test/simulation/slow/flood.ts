/**
 * Writes at `one`, which wait for no replica and so let a copy fall behind. A client would avoid that copy, so a reader
 * on each node's own machine asks it for the keys at `nearest`, by bare frames.
 */
import { helloExtras, Opcode, Role, readResponse, requestFrame, Status } from '../../../src/protocol/index.js';
import { framesOf } from '../../support/frames.js';
import type { Level, Operation, Read } from '../check/history.js';
import type { SimClient } from '../world/client.js';
import { keyInSlot } from '../world/keys.js';
import { NEAREST } from '../world/mutations.js';
import { type SimNode, SLOTS } from '../world/node.js';
import type { World } from '../world/world.js';

const KEYS = Array.from({ length: SLOTS }, (_, slot) => keyInSlot(`of${slot}`, slot));
const HIGH = { pauseMs: 8, bytes: 960 };
/** Every other one of these writes goes to one hot slot, which so always has a frame in flight to a late node. */
const LOW = { pauseMs: 60, bytes: 0 };
export const FLOOD_BYTES_PER_MS = HIGH.bytes / HIGH.pauseMs;
/** The nodes are asked in turn. */
const ASK_PAUSE_MS = 300;
const HELLO_ID = KEYS.length + 1;

export class Flood {
  readonly history: Operation[] = [];
  /** The reads on the nodes' own machines. */
  readonly samples: Read[] = [];
  isHigh = false;
  open = 0;
  #count = 0;
  #isStopped = false;

  constructor(
    private readonly world: World,
    private readonly client: SimClient,
  ) {}

  start(): void {
    this.#writeNext();
    this.#askNext(0);
  }

  stop(): void {
    this.#isStopped = true;
  }

  /** Writes a new key of every slot at `quorum`. A moment later a bypassed copy lacks them, but not its stand-in. */
  writeMarks(): void {
    for (let slot = 0; slot < SLOTS; slot++) this.#later(0, () => this.#write(keyInSlot('zm', slot), 'mark', 'quorum'));
  }

  /** Reads those that are acknowledged by now. Even a degraded read must find them. */
  readMarks(delayMs: number): void {
    const marks = this.history.filter(({ level, outcome }) => level === 'quorum' && outcome === 'ok');
    for (const { key } of marks) this.#later(delayMs, () => this.#read(key));
  }

  readAll(): void {
    this.readMarks(0);
    for (const key of KEYS) this.#later(0, () => this.#read(key));
  }

  #later(delayMs: number, run: () => Promise<void>): void {
    this.open++;
    const counted = (): void => void run().finally(() => this.open--);
    this.world.schedule.after(delayMs, () => this.client.application.enter(counted));
  }

  #writeNext(): void {
    if (this.#isStopped) return;
    const { pauseMs, bytes } = this.isHigh ? HIGH : LOW;
    this.#later(pauseMs, async () => {
      this.#writeNext();
      const slot = this.isHigh || this.#count % 2 === 1 ? this.#count : this.world.seed;
      const [key, value] = [KEYS[slot % KEYS.length] as string, String(this.#count++)];
      await this.#write(key, value.padEnd(bytes), 'one');
    });
  }

  async #write(key: string, text: string, level: Level): Promise<void> {
    const beganMs = this.world.schedule.nowMs;
    const ended = await this.client.call((henge) => henge.set(key, text, { ack: level }));
    const version = ended.outcome === 'ok' && ended.result !== undefined && { version: String(ended.result) };
    const call = this.#callOf(key, beganMs);
    this.history.push({ kind: 'set', level, value: text.trimEnd(), outcome: ended.outcome, ...call, ...version });
  }

  async #read(key: string): Promise<void> {
    const beganMs = this.world.schedule.nowMs;
    const ended = await this.client.call((henge) => henge.getEntry<string>(key));
    const entry = ended.outcome === 'ok' ? ended.result : undefined;
    const found = entry && { value: entry.value.trimEnd(), version: entry.version };
    const outcome = ended.outcome === 'ok' ? 'ok' : 'failed';
    this.history.push({ kind: 'get', level: 'primary', outcome, ...this.#callOf(key, beganMs), ...found });
  }

  #callOf(key: string, beganMs: number): Pick<Read, 'key' | 'client' | 'beganMs' | 'endedMs' | 'isHeavy'> {
    return { key, client: 0, beganMs, endedMs: this.world.schedule.nowMs, isHeavy: true };
  }

  #askNext(turn: number): void {
    if (this.#isStopped) return;
    const { nodes, schedule } = this.world;
    if (this.isHigh) this.#ask(nodes[turn % nodes.length] as SimNode);
    schedule.after(ASK_PAUSE_MS, () => this.#askNext(turn + 1));
  }

  #ask({ name, address, member }: SimNode): void {
    const { network, schedule } = this.world;
    const beganMs = schedule.nowMs;
    const reads = KEYS.map((key, at) =>
      requestFrame({ opcode: Opcode.GET, id: at + 1, flags: NEAREST, key: Buffer.from(key) }),
    );
    network.connect(name, address, {
      failed: () => {},
      opened: (end) => {
        const take = (frame: Buffer): void => {
          const { id, status, value } = readResponse(frame, 0);
          if (id === HELLO_ID) end.write(Buffer.concat(reads));
          const key = KEYS[id - 1];
          if (key === undefined || (status !== Status.OK && status !== Status.NOT_FOUND)) return;
          const found = status === Status.OK && { value: value.toString().trimEnd() };
          const call = { ...this.#callOf(key, beganMs), client: member.number };
          this.samples.push({ kind: 'get', level: 'nearest', outcome: 'ok', ...call, ...found });
        };
        end.write(requestFrame({ opcode: Opcode.HELLO, id: HELLO_ID, extras: helloExtras(Role.CLIENT) }));
        schedule.after(ASK_PAUSE_MS, () => end.close());
        return { received: (bytes) => framesOf(bytes).forEach(take), lost: () => {} };
      },
    });
  }
}
