/** The requests of getOrSet: a read that asks for the fill lease, the lease's upkeep, and the write. Keys are whole. */

import { Opcode, RequestFlag } from '../../protocol/index.js';
import type { Lease } from '../calls/answer.js';
import { AnswerKind, ReadFlag } from '../calls/call.js';
import { putSetOptions } from '../calls/extras.js';
import {
  type CallOptions,
  type ClientSettings,
  type Key,
  type ReadOptions,
  SET_OPTIONS,
  type SetOptions,
} from '../options.js';
import type { Requests } from '../requests.js';
import type { Fleet } from '../routes/fleet.js';
import { decodeWithFreshnessSoon, encodeValue, type Freshness, withFreshness } from './codec.js';
import { isForNear, type Near } from './near.js';

export class FlightCache {
  constructor(
    private readonly fleet: Fleet,
    private readonly settings: ClientSettings,
    private readonly requests: Requests,
    private readonly near: Near | undefined,
  ) {}

  /** The value for getOrSet, with the time until which it is fresh. */
  async read(key: Key, options: ReadOptions): Promise<Freshness | Lease> {
    if (this.near !== undefined && isForNear(options)) {
      const answer = await this.near.read(key, () => this.requests.ask(key, RequestFlag.LEASE, options));
      return 'bytes' in answer ? decodeWithFreshnessSoon(answer.encoding, answer.bytes, this.settings.classes) : answer;
    }
    const draft = this.requests.read(key, RequestFlag.LEASE, AnswerKind.FRESHNESS, options);
    const asksLeader = (draft.flags & RequestFlag.LEVEL_MASK) === ReadFlag.PRIMARY;
    const found = await this.requests.send<Freshness | Lease>(draft, options);
    // Only the leader gives leases.
    return asksLeader || 'freshUntil' in found ? found : this.read(key, { ...options, read: 'primary' });
  }

  /** Asks for the key's fill lease. With a flag, its holder renews the lease or gives it back. */
  lease(key: Key, flag: number, options: CallOptions): Promise<Lease> {
    const flags = RequestFlag.LEASE | RequestFlag.NO_VALUE | RequestFlag.WANT_META | flag;
    const draft = this.requests.read(key, flags, AnswerKind.LEASE, { ...options, read: 'primary' });
    return this.fleet.goOn(() => this.requests.send(draft, options));
  }

  /** Stores a value that getOrSet loaded. After `freshUntil` it is stale, but still kept. */
  store(key: Key, value: unknown, freshUntil: number | undefined, options: SetOptions): Promise<unknown> {
    const plain = encodeValue(value, this.settings);
    const { encoding, bytes } = freshUntil === undefined ? plain : withFreshness(plain, freshUntil);
    const draft = this.requests.write(Opcode.SET, key, options, SET_OPTIONS);
    draft.answer = AnswerKind.DONE;
    draft.extrasBytes = 8;
    putSetOptions(draft, options, this.settings.ttlMs);
    draft.encoding = encoding;
    draft.value = bytes;
    return this.fleet.goOn(() => this.requests.send(draft, options));
  }
}
