/**
 * Reads a backlog of responses before their callers go on. A socket holds only so much, so callers that compute on each
 * response would keep the later ones unread beyond their deadlines, although the node has sent them long ago.
 *
 * When deadlines pass in a slow iteration while responses stream in, those callers are held back until all of their
 * responses are read. That happens once for a call, and for as long as the slow iteration took at most.
 */

import { Opcode } from '../../protocol/index.js';
import { type Deadlines, GRACE_MS_MAX } from '../base/deadlines.js';
import type { Call } from '../calls/call.js';
import type { NodeLink } from '../connection/link.js';
import type { Pipeline } from '../connection/pipeline.js';

export class Backlog {
  #pipelines: Pipeline[] = [];
  #calls: Call[] = [];
  #endsAt = 0;
  #release: (() => void) | undefined;

  constructor(private readonly deadlines: Deadlines) {}

  get isOpen(): boolean {
    return this.#release !== undefined;
  }

  /** Called at the start of each sweep. */
  look(links: Iterable<NodeLink>): void {
    const nowMs = this.deadlines.now();
    if (!this.isOpen) this.#begin(links, nowMs);
    else if (nowMs >= this.#endsAt || this.#calls.every((call) => call.isSettled)) this.end();
  }

  end(): void {
    for (const pipeline of this.#pipelines.splice(0)) pipeline.hasBacklog = false;
    this.#calls = [];
    this.#endsAt = Math.min(this.#endsAt, this.deadlines.now());
    this.#release?.();
    this.#release = undefined;
  }

  #begin(links: Iterable<NodeLink>, nowMs: number): void {
    const { slowIterationMs, polledAt } = this.deadlines;
    if (slowIterationMs === 0) return;
    const pipelines = Array.from(links, (link) => link.pipeline).filter(
      ({ vitals }) => vitals.streamedAt >= polledAt - slowIterationMs,
    );
    if (pipelines.every(({ dueAt }) => dueAt > nowMs)) return;
    const endsAt = nowMs + Math.min(slowIterationMs, GRACE_MS_MAX);
    const calls = pipelines.flatMap((pipeline) => pipeline.waiting(true)).filter((call) => call.deadlineAt <= endsAt);
    const earliest = calls.reduce((at, call) => Math.min(at, call.deadlineAt), endsAt);
    if (earliest > nowMs || earliest <= this.#endsAt) return;
    const { promise: released, resolve } = Promise.withResolvers<void>();
    this.#release = resolve;
    const hold = (result: Promise<unknown>): Promise<unknown> => result.then((value) => released.then(() => value));
    for (const call of calls) if (call.opcode === Opcode.GET && !call.isPart) call.chain(hold);
    for (const pipeline of pipelines) pipeline.hasBacklog = true;
    [this.#pipelines, this.#calls, this.#endsAt] = [pipelines, calls, endsAt];
  }
}
