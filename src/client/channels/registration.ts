/** Tells the node of one line which topics the client wants, a window of requests at a time. */

import { Hint, Opcode, type ResponseFrame, requestFrame, Status } from '../../protocol/index.js';
import { Fifo } from '../base/fifo.js';
import { eventLoop } from '../base/timers.js';
import type { Line } from './line.js';
import type { Topic } from './topics.js';

/** A node refuses a connection's LISTEN while 1,024 are outstanding. A barrier needs room too. */
const OUTSTANDING_MAX = 1_000;

type ResponseHandler = (response: ResponseFrame) => void;

export const isInDoubt = ({ status, hints }: ResponseFrame): boolean =>
  status !== Status.OK || (hints & Hint.DEGRADED) !== 0;

export class Registration {
  /** Topics that the node has confirmed, and that have not ended. */
  readonly confirmed = new Set<Topic>();
  readonly #asked = new Set<Topic>();
  /** Topics that may have begun or ended since the node last heard of them. */
  readonly #changed = new Fifo<Topic>();
  readonly #outstanding = new Map<number, ResponseHandler>();
  #isFlushDue = false;

  /** `onResponse` gets the response to the LISTEN of each topic that has not ended. */
  constructor(
    readonly line: Line,
    private readonly onResponse: (topic: Topic, response: ResponseFrame) => void,
  ) {}

  /** The topic has begun or ended. */
  update(topic: Topic): void {
    if (topic.inboxes.size === 0) this.confirmed.delete(topic);
    this.#changed.push(topic);
    this.#flushSoon();
  }

  /** Calls back when all messages that were published so far have arrived. `isWhole`: the node is sure of that. */
  barrier(passed: (isWhole: boolean) => void): void {
    const [topic] = this.confirmed;
    if (topic === undefined) passed(true);
    else this.line.write([this.#request(Opcode.LISTEN, topic, (response) => passed(!isInDoubt(response)))]);
  }

  /** False: nothing was asked with this id. */
  take(response: ResponseFrame): boolean {
    const onResponse = this.#outstanding.get(response.id);
    this.#outstanding.delete(response.id);
    onResponse?.(response);
    if (this.#changed.length > 0) this.#flushSoon();
    return onResponse !== undefined;
  }

  #flushSoon(): void {
    if (this.#isFlushDue) return;
    this.#isFlushDue = true;
    eventLoop.nextTick(() => this.#flush());
  }

  #flush(): void {
    this.#isFlushDue = false;
    const frames: Buffer[] = [];
    while (this.#outstanding.size < OUTSTANDING_MAX) {
      const topic = this.#changed.shift();
      if (topic === undefined) break;
      if (topic.inboxes.size === 0) {
        if (this.#asked.delete(topic)) frames.push(this.#request(Opcode.UNLISTEN, topic, () => undefined));
      } else if (!this.#asked.has(topic)) {
        this.#asked.add(topic);
        frames.push(this.#request(Opcode.LISTEN, topic, (response) => this.#heard(topic, response)));
      }
    }
    this.line.write(frames);
  }

  #heard(topic: Topic, response: ResponseFrame): void {
    if (topic.inboxes.size === 0) return;
    if (response.status === Status.OK) this.confirmed.add(topic);
    this.onResponse(topic, response);
  }

  #request(opcode: number, { kind, name }: Topic, onResponse: ResponseHandler): Buffer {
    const id = this.line.nextId();
    this.#outstanding.set(id, onResponse);
    return requestFrame({ opcode, id, extras: Buffer.of(kind), key: Buffer.from(name, 'latin1') });
  }
}
