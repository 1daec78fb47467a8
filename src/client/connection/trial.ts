/**
 * One attempt to reach a member by the way that its link does not use: through a seed, or directly. A trial has
 * connections of its own and carries no calls, so the link behaves the same whether or not the trial succeeds.
 *
 * A member that dies or restarts must not look like one that is out of this client's reach. So a way through a seed
 * counts only if the member responds there both before and after a direct attempt has failed:
 *
 *   seed: HELLO, FORWARD, CLOCK ──▶ member: no response ──▶ seed: NOOP ──▶ the forwarded connection
 *                                      └── responds ─────────────────────▶ the direct connection
 */

import { readResponse, Status } from '../../protocol/index.js';
import { steadyTimeout } from '../base/clock.js';
import type { HengeError } from '../base/errors.js';
import { clearTimeout } from '../base/timers.js';
import { Connection, type ConnectionEvents, type Identification } from './connection.js';
import { HELLO_ID, type Welcome } from './credentials.js';
import { askToForward, NOOP_FRAME, SUBSCRIBE_FRAME } from './forwarders.js';
import type { LinkEvents, LinkOptions } from './link-events.js';
import { HANDSHAKE_ROUND_TRIPS } from './round-trip.js';

/** Longest wait for the NOOP; as long as for a greeting. */
const CONFIRM_MS_MAX = 2_000;

/** A greeted connection that nobody uses yet. A frame that was not asked for ends it. */
interface Parked {
  readonly connection: Connection;
  /** Sends requests with the id HELLO_ID. Resolves to whether all responses were OK. */
  ask(requests: readonly Buffer[]): Promise<boolean>;
}

export class Trial {
  /** A node has refused this client's user or certificate, or is no node at all. */
  wasRefused = false;
  tooOld: HengeError | undefined;
  readonly #connections = new Set<Connection>();
  #isOver = false;

  constructor(
    private readonly member: string,
    private readonly options: LinkOptions,
    private readonly admit: LinkEvents['admit'],
  ) {}

  /** The first connection that leads to the member itself. */
  direct(addresses: readonly string[]): Promise<Connection | undefined> {
    const attempts = addresses.map(
      async (address) => (await this.#dial(address, false))?.connection ?? Promise.reject(),
    );
    return Promise.any(attempts).catch(() => undefined);
  }

  /** A connection through the seed; or a direct one, if the member responds at one of `addresses` within `waitMs`. */
  async through(seed: string, addresses: () => readonly string[], waitMs: number): Promise<Connection | undefined> {
    const forwarded = await this.#dial(seed, true);
    if (forwarded === undefined || forwarded.connection.welcome?.nodeName === this.member) return forwarded?.connection;
    // The last request went on to the member. If that is far from the seed, its own handshake takes long too.
    const { roundTripsMs } = forwarded.connection;
    const distanceMs = (roundTripsMs.at(-1) ?? 0) - Math.min(...roundTripsMs);
    const direct = await within(Math.max(waitMs, HANDSHAKE_ROUND_TRIPS * distanceMs), this.direct(addresses()));
    if (direct !== undefined) return direct;
    const isConfirmed = await within(CONFIRM_MS_MAX, forwarded.ask([NOOP_FRAME, SUBSCRIBE_FRAME]));
    return isConfirmed ? forwarded.connection : undefined;
  }

  /** Closes all connections except `kept`, and makes no more. */
  end(kept?: Connection): void {
    this.#isOver = true;
    for (const connection of this.#connections) if (connection !== kept) connection.close('the trial is over');
  }

  #dial(address: string, mayForward: boolean): Promise<Parked | undefined> {
    if (this.#isOver) return Promise.resolve(undefined);
    const dialled = new Promise<Parked | undefined>((resolve) => {
      let owed = 0;
      let onResponse = (_isOk: boolean): void => undefined;
      const ask = (requests: readonly Buffer[]): Promise<boolean> =>
        new Promise((settle) => {
          [owed, onResponse] = [requests.length, settle];
          if (connection.isLost) settle(false);
          else connection.write(requests);
        });
      const takeFrame = (bytes: Buffer, _view: DataView, at: number): boolean => {
        const { id, status } = readResponse(bytes, at);
        if (id !== HELLO_ID || status !== Status.OK || owed === 0) connection.close(`${address} cannot be used`);
        else if (--owed === 0) onResponse(true);
        return true;
      };
      const events: ConnectionEvents = {
        identify: (welcome) => this.#identify(welcome, address, mayForward),
        greeted: () => {
          resolve({ connection, ask });
          return { takeFrame };
        },
        lost: (error) => {
          this.#lost(error, address);
          resolve(undefined);
          onResponse(false);
        },
      };
      const connection = new Connection(address, this.options, events);
      this.#connections.add(connection);
    });
    // The member's address is invalid. The link's own attempts report that.
    return dialled.catch(() => undefined);
  }

  *#identify(welcome: Welcome, at: string, mayForward: boolean): Identification {
    const refusal = yield* this.admit(welcome, at);
    if (refusal !== undefined) return refusal;
    this.options.forwarders.met(at, welcome);
    if (welcome.nodeName === this.member) return undefined;
    return mayForward ? yield* askToForward(welcome, this.member) : 'is another node';
  }

  #lost(error: HengeError, address: string): void {
    if (this.#isOver) return;
    const { code } = error;
    if (code === 'UNSUPPORTED') this.tooOld = error;
    this.wasRefused ||= code === 'PROTOCOL';
    if (code !== 'UNREACHABLE') this.options.forwarders.missed(address);
  }
}

/** The promise's result, or undefined if it takes longer. */
function within<T>(ms: number, promise: Promise<T>): Promise<T | undefined> {
  const late = Promise.withResolvers<undefined>();
  const timer = steadyTimeout(() => late.resolve(undefined), ms).unref();
  return Promise.race([promise, late.promise]).finally(() => clearTimeout(timer));
}
