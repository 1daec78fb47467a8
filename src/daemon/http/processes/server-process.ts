/**
 * The entry point of a further HTTP process: the same server as in the HTTP thread, for the connections that the thread
 * sends.
 *
 * It asks the thread for all that is limited for the node as a whole: memory for large bodies, checks of passwords, and
 * pages. It ends when the thread tells it to, or is gone.
 */
import type { Socket } from 'node:net';
import { setImmediate as nextIteration } from 'node:timers/promises';
import type { Login } from '../../auth/authenticator.js';
import type { Entitled } from '../../auth/roles.js';
import { Budget, type BudgetName, type Budgets, budgetsOf } from '../budget.js';
import type { Connection } from '../connections.js';
import { Gate } from '../gate.js';
import { reportersOf } from '../reports.js';
import { HttpError, type Reply } from '../respond.js';
import { HttpServer, type Siblings } from '../server.js';
import { BorrowedBudget } from './borrowed-budget.js';
import { LoadMeter } from './load-meter.js';
import type { FromProcess, Outcome, ProcessBoot, Question, ToProcess } from './messages.js';
import { isBetweenRequests, stopReading } from './sockets.js';

/** A failure means that the thread is gone, which 'disconnect' reports. */
function tell(message: FromProcess, socket?: Socket): void {
  process.send?.(message, socket, { keepOpen: true }, () => socket?.destroy());
}

const reporters = reportersOf((report) => tell({ kind: 'report', report }));

class ServerProcess implements Siblings {
  surplus = 0;
  readonly #server: HttpServer;
  readonly #gate: Gate;
  readonly #calls: Budget;
  readonly #budgets: Budgets<BorrowedBudget> = budgetsOf((name) => this.#borrow(name));
  readonly #meter = new LoadMeter();
  readonly #asked = new Map<number, (outcome: Outcome) => void>();
  #lastId = 0;

  constructor(boot: ProcessBoot) {
    const users = { login: (login: Login) => this.#ask<Entitled | string>({ kind: 'login', login }) };
    this.#gate = new Gate(boot.config, boot.config.users === undefined ? undefined : users);
    this.#calls = new Budget(boot.callsMax);
    this.#server = new HttpServer({
      ...boot,
      ...reporters,
      gate: this.#gate,
      calls: this.#calls,
      budgets: this.#budgets,
      siblings: this,
      askNode: (request) => this.#ask<Reply>({ kind: 'node', request }),
    });
    this.#server.begin(boot.own);
    void this.#server.standBy().then(() => tell({ kind: 'ready' }));
  }

  noteUse(connection: Connection): void {
    this.#meter.note(connection);
  }

  offerIdle(connection: Connection): void {
    if (this.surplus === 0 || !isBetweenRequests(connection) || !stopReading(connection.socket)) return;
    this.surplus--;
    this.#meter.forget(connection);
    this.#server.connections.remove(connection);
    tell({ kind: 'connection' }, connection.socket);
  }

  removed(): void {
    tell({ kind: 'removed' });
  }

  onMessage(message: ToProcess, socket: Socket | undefined): void {
    switch (message.kind) {
      case 'connection':
        if (socket === undefined) this.removed();
        else this.#server.adopt(socket, message.isNew);
        break;
      case 'certificates':
        this.#server.renewCertificates(message.pems);
        break;
      case 'look':
        for (const [name, budget] of Object.entries(this.#budgets)) {
          budget.hasWaiters = message.contended.includes(name as BudgetName);
        }
        tell({ kind: 'load', load: this.#meter.take() });
        break;
      case 'shed':
        this.surplus = message.count;
        break;
      case 'calls':
        this.#calls.resize(message.callsMax);
        break;
      case 'answer':
        this.#asked.get(message.id)?.(message.outcome);
        break;
      case 'users-changed':
        this.#gate.forget();
        break;
      case 'evict':
        this.#server.connections.closeOldest();
        tell({ kind: 'evicted' });
        break;
      case 'close':
        void this.#close();
    }
  }

  async #close(): Promise<void> {
    this.surplus = 0;
    // A connection that has just arrived may have brought a request. Sockets are polled before the second event-loop
    // iteration ends.
    await nextIteration();
    await nextIteration();
    await this.#server.close();
    process.exit(0);
  }

  /** The signal only asks the thread to give up: units that it has granted meanwhile belong to the caller. */
  async #ask<T>(question: Question, signal?: AbortSignal): Promise<T> {
    const id = ++this.#lastId;
    const cancel = (): void => tell({ kind: 'cancel', id });
    signal?.addEventListener('abort', cancel);
    tell({ kind: 'question', id, question });
    const outcome = await new Promise<Outcome>((resolve) => this.#asked.set(id, resolve));
    this.#asked.delete(id);
    signal?.removeEventListener('abort', cancel);
    if ('value' in outcome) return outcome.value as T;
    signal?.throwIfAborted();
    if ('error' in outcome) throw outcome.error;
    throw new HttpError(outcome.refusal.status, outcome.refusal.message, outcome.refusal.code);
  }

  #borrow(budget: BudgetName): BorrowedBudget {
    return new BorrowedBudget({
      take: (units, signal) => this.#ask({ kind: 'take', budget, units }, signal),
      tryTake: (units) => this.#ask({ kind: 'try', budget, units }),
      release: (units) => tell({ kind: 'release', budget, units }),
    });
  }
}

// Signals for the node's whole group reach this process too. It must outlast them to respond to its requests.
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => {});
process.on('disconnect', () => process.exit(0));
process.on('uncaughtException', (err) => {
  reporters.log.error({ event: 'http-failed', err }, 'an HTTP process failed');
  process.exit(1);
});

let running: ServerProcess | undefined;
process.on('message', (message: ToProcess, socket) => {
  if (message.kind === 'boot') running = new ServerProcess(message.boot);
  else running?.onMessage(message, socket as Socket | undefined);
});
