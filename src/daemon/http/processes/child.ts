/** A further HTTP process, as the HTTP thread sees it: its connections, its questions, and what it has borrowed. */
import { type ChildProcess, fork } from 'node:child_process';
import type { Socket } from 'node:net';
import { type Budget, type Budgets, budgetsOf } from '../budget.js';
import { CLOSE_MS_MAX } from '../connections.js';
import type { Users } from '../gate.js';
import type { NodeRequest, Report } from '../messages.js';
import { HttpError, type Reply } from '../respond.js';
import type { Load } from './balance.js';
import type { FromProcess, Outcome, ProcessBoot, Question, ToProcess } from './messages.js';

/** Node sends one socket at a time. A process that falls behind gets no more of them. */
const MOVING_MAX = 16;
/** The time for a process to end after it has closed its connections. */
const EXIT_MS_MAX = 1_000;
/** A process hangs after so many looks without a response: ten seconds in which the thread itself has run. */
const MISSED_LOOKS_MAX = 40;

export interface ChildParts {
  readonly budgets: Budgets<Budget>;
  readonly users: Users | undefined;
  readonly askNode: (request: NodeRequest) => Promise<Reply>;
  readonly report: (report: Report) => void;
  /** The process has given a connection back. */
  readonly adopt: (socket: Socket) => void;
}

export class Child {
  /** Resolves to the way in which it ended. */
  readonly ended: Promise<string>;
  /** The last report, with the connections that were moved there since. */
  load: Load = { busy: 0, active: 0 };
  state: 'starting' | 'serving' | 'closing' = 'starting';
  readonly #process: ChildProcess;
  readonly #moving = new Set<Socket>();
  readonly #borrowed = budgetsOf(() => ({ units: 0 }));
  readonly #questions = new Map<number, AbortController>();
  #connections = 0;
  #evicting = 0;
  /** Set until the process has responded to a look. */
  #onLoad: (() => void) | undefined;
  #missedLooks = 0;
  #hasEnded = false;

  /** @throws Error if the system refuses another process */
  constructor(
    boot: ProcessBoot,
    private readonly parts: ChildParts,
  ) {
    const child = fork(new URL('./server-process.js', import.meta.url), {
      execArgv: [],
      serialization: 'advanced',
      stdio: ['ignore', 'ignore', 'ignore', 'ipc'],
    });
    this.#process = child;
    this.ended = new Promise<string>((resolve) => {
      child.on('exit', (status, signal) => {
        const why = this.#missedLooks >= MISSED_LOOKS_MAX ? ', because it hung' : '';
        resolve(`${signal ?? `status ${status}`}${why}`);
      });
      child.on('error', (error) => child.pid === undefined && resolve(error.message));
    }).finally(() => this.#reclaim());
    child.on('message', (message: FromProcess, socket) => this.#onMessage(message, socket as Socket | undefined));
    this.tell({ kind: 'boot', boot });
  }

  get connections(): number {
    return this.#connections - this.#evicting;
  }

  get takesConnections(): boolean {
    return this.state === 'serving' && this.#isConnected && this.#missedLooks === 0 && this.#moving.size < MOVING_MAX;
  }

  /** A failure means that the process is gone, which `ended` reports. */
  tell(message: ToProcess): void {
    if (this.#isConnected) this.#process.send(message, () => {});
  }

  /** Takes over a socket that is not being read. */
  give(socket: Socket, isNew: boolean): void {
    this.#connections++;
    this.#moving.add(socket);
    socket.on('error', () => {}).once('close', () => this.#moving.delete(socket));
    if (!isNew) this.load = { ...this.load, active: this.load.active + 1 };
    const message: ToProcess = { kind: 'connection', isNew };
    this.#process.send(message, socket, { keepOpen: true }, () => socket.destroy());
  }

  /** Closes its oldest connection. */
  evict(): void {
    this.#evicting++;
    this.tell({ kind: 'evict' });
  }

  /** Renews `load`. A process that is late gets no connections until it has responded, and one that hangs is killed. */
  async look(look: ToProcess & { readonly kind: 'look' }, waitMs: number): Promise<void> {
    if (this.#onLoad !== undefined) {
      if (++this.#missedLooks === MISSED_LOOKS_MAX) this.#kill();
      return;
    }
    this.tell(look);
    await new Promise<void>((resolve) => {
      this.#onLoad = resolve;
      setTimeout(resolve, waitMs).unref();
    });
    if (this.#onLoad !== undefined) this.#missedLooks++;
  }

  /** Responds to the requests in flight, and ends the process. */
  async close(): Promise<void> {
    if (this.state === 'starting') this.#kill();
    if (this.state === 'serving') this.tell({ kind: 'close' });
    this.state = 'closing';
    const killing = setTimeout(() => this.#kill(), CLOSE_MS_MAX + EXIT_MS_MAX);
    await this.ended;
    clearTimeout(killing);
  }

  get #isConnected(): boolean {
    return this.#process.pid !== undefined && this.#process.connected;
  }

  #kill(): void {
    if (this.#process.pid !== undefined) this.#process.kill('SIGKILL');
  }

  #onMessage(message: FromProcess, socket: Socket | undefined): void {
    switch (message.kind) {
      case 'ready':
        if (this.state === 'starting') this.state = 'serving';
        break;
      case 'connection':
        if (socket !== undefined) this.parts.adopt(socket);
        break;
      case 'removed':
        this.#connections--;
        break;
      case 'evicted':
        this.#evicting--;
        break;
      case 'load':
        this.load = message.load;
        this.#missedLooks = 0;
        this.#onLoad?.();
        this.#onLoad = undefined;
        break;
      case 'question':
        if (!this.#hasEnded) void this.#respond(message.id, message.question);
        break;
      case 'cancel':
        this.#questions.get(message.id)?.abort();
        break;
      case 'release':
        if (this.#hasEnded) break;
        this.#borrowed[message.budget].units -= message.units;
        this.parts.budgets[message.budget].release(message.units);
        break;
      case 'report':
        this.parts.report(message.report);
    }
  }

  async #respond(id: number, question: Question): Promise<void> {
    const asking = new AbortController();
    this.#questions.set(id, asking);
    const outcome = await this.#decide(question, asking.signal).then((value) => ({ value }), failureOf);
    this.#questions.delete(id);
    this.tell({ kind: 'answer', id, outcome });
  }

  async #decide(question: Question, signal: AbortSignal): Promise<unknown> {
    if (question.kind === 'node') return this.parts.askNode(question.request);
    if (question.kind === 'login') {
      const user = await this.parts.users?.login(question.login);
      return typeof user === 'object' ? { roles: user.roles, prefixes: user.prefixes } : user;
    }
    const budget = this.parts.budgets[question.budget];
    if (question.kind === 'take') await budget.take(question.units, signal);
    else if (!budget.tryTake(question.units)) return false;
    if (this.#hasEnded) budget.release(question.units);
    else this.#borrowed[question.budget].units += question.units;
    return true;
  }

  /** Frees all that the ended process had. */
  #reclaim(): void {
    this.#hasEnded = true;
    for (const asking of this.#questions.values()) asking.abort();
    for (const socket of this.#moving) socket.destroy();
    for (const [name, { units }] of Object.entries(this.#borrowed)) {
      this.parts.budgets[name as keyof Budgets].release(units);
    }
  }
}

/** An error loses its class on the way to another process. */
function failureOf(error: unknown): Outcome {
  if (!(error instanceof HttpError)) return { error };
  const { status, message, code } = error;
  return { refusal: { status, message, code } };
}
