/** The messages between the HTTP thread (pool.ts) and a further HTTP process (server-process.ts). None has a value. */
import type { Login } from '../../auth/authenticator.js';
import type { OwnSide } from '../../ipc/own-client.js';
import type { BudgetName } from '../budget.js';
import type { HttpBoot, NodeRequest, Report } from '../messages.js';
import type { HttpError } from '../respond.js';
import type { Pems } from '../tls.js';
import type { Load } from './balance.js';

export interface ProcessBoot extends HttpBoot {
  readonly own: OwnSide;
  readonly callsMax: number;
}

/** What only the HTTP thread can decide. `take` waits for units of a budget, and `try` does not. */
export type Question =
  | { readonly kind: 'node'; readonly request: NodeRequest }
  | { readonly kind: 'login'; readonly login: Login }
  | { readonly kind: 'take' | 'try'; readonly budget: BudgetName; readonly units: number };

export type Outcome =
  | { readonly value: unknown }
  | { readonly refusal: Pick<HttpError, 'status' | 'message' | 'code'> }
  | { readonly error: unknown };

export type ToProcess =
  | { readonly kind: 'boot'; readonly boot: ProcessBoot }
  /** Comes with a socket. Unless it is new, it is between two requests. */
  | { readonly kind: 'connection'; readonly isNew: boolean }
  | { readonly kind: 'certificates'; readonly pems: Pems }
  /** Asks for the load. `contended`: the budgets that have waiters. */
  | { readonly kind: 'look'; readonly contended: readonly BudgetName[] }
  /** Asks for so many connections back. */
  | { readonly kind: 'shed'; readonly count: number }
  | { readonly kind: 'calls'; readonly callsMax: number }
  | { readonly kind: 'answer'; readonly id: number; readonly outcome: Outcome }
  | { readonly kind: 'users-changed' | 'evict' | 'close' };

export type FromProcess =
  /** `removed`: a connection has ended or left. `connection` comes with a socket. */
  | { readonly kind: 'ready' | 'removed' | 'evicted' | 'connection' }
  | { readonly kind: 'load'; readonly load: Load }
  | { readonly kind: 'question'; readonly id: number; readonly question: Question }
  | { readonly kind: 'cancel'; readonly id: number }
  | { readonly kind: 'release'; readonly budget: BudgetName; readonly units: number }
  | { readonly kind: 'report'; readonly report: Report };
