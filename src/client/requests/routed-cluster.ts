/** The features' Cluster (cluster.ts) over the request router. It turns their requests into drafts. */

import {
  Encoding,
  localFlagOf,
  Opcode,
  RequestFlag,
  type ResponseFrame,
  readVersion,
  Status,
  VERSION_IS_MOMENT,
  VERSION_USE_AT,
} from '../../protocol/index.js';
import { msLeft } from '../base/deadlines.js';
import { HengeError } from '../base/errors.js';
import type { Key } from '../base/key.js';
import { type Begun, Bulk, Mark, ResultKind } from '../calls/call.js';
import { putTtl, putVersion, TTL_AT } from '../calls/extras.js';
import { type Draft, RequestBuilder } from '../calls/request.js';
import { copiesOf, mayLackMajority } from '../routing/quorum.js';
import type { RequestRouter } from '../routing/request-router.js';
import {
  type Change,
  type Clock,
  type Cluster,
  Level,
  type LoadRead,
  type Outcomes,
  type Query,
  type Read,
  type Results,
  type Sending,
  type Topology,
  type View,
  type Watcher,
  type Write,
} from './cluster.js';
import { ask } from './queries.js';
import type { Requests } from './requests.js';

const NEAR_ROUND_TRIP_MS_MAX = 5;
const WANTS = { wrapper: RequestFlag.NO_VALUE | RequestFlag.WANT_WRAPPER, nothing: RequestFlag.NO_VALUE };
const LEASES = { renew: RequestFlag.RENEW, giveBack: RequestFlag.GIVE_BACK };
const CHANGES = {
  set: { opcode: Opcode.SET, resultKind: ResultKind.STORED },
  append: { opcode: Opcode.APPEND, resultKind: ResultKind.OUTCOME },
  lock: { opcode: Opcode.LOCK, resultKind: ResultKind.LOCKED },
  touch: { opcode: Opcode.TOUCH, resultKind: ResultKind.FOUND },
  delete: { opcode: Opcode.DELETE, resultKind: ResultKind.FOUND },
  unlock: { opcode: Opcode.UNLOCK, resultKind: ResultKind.LENGTH },
};

export class RoutedCluster implements Cluster, View {
  readonly view: View = this;
  readonly clock: Clock;
  readonly #router: RequestRouter;
  readonly #builder = new RequestBuilder();
  /** Stands for the requests that wait for room in a crowded pipeline. They leave half of it to others. */
  readonly #crowd = new Bulk(false);

  /** `ordered` is made later: the queues of keys need the features. */
  constructor(
    router: RequestRouter,
    private readonly ordered: () => Requests,
  ) {
    this.clock = this.#router = router;
  }

  /** Hot path. `how` has many shapes, which makes each look at a field slow. */
  read<K extends keyof Results>(key: Key, how: Read<K> | LoadRead): Promise<Results[K]> {
    try {
      if (isLoadRead(how)) return this.#readForLoad(key, how) as Promise<Results[K]>;
      const { as, want, lease, purpose, sharing } = how;
      const draft = this.#begin(Opcode.GET, key, as, how);
      if (as === ResultKind.ENTRY || as === ResultKind.KEPT || as === ResultKind.LEASE || how.isVersioned)
        draft.flags |= RequestFlag.WANT_META;
      if (want !== undefined && want !== 'value') draft.flags |= WANTS[want];
      if (lease !== undefined) draft.flags |= RequestFlag.LEASE | (lease === 'take' ? 0 : LEASES[lease]);
      if (lease !== undefined && how.wantsMoment) draft.flags |= RequestFlag.WANT_MOMENT;
      if (purpose !== undefined) draft.encoding = purpose;
      if (sharing !== undefined) this.#router.sharedReads.sharings.add(sharing);
      return this.#send(draft, how, sharing?.begun) as Promise<Results[K]>;
    } catch (error) {
      return Promise.reject(error);
    }
  }

  #readForLoad(key: Key, { as, deadlineMs, level, purpose, bulk }: LoadRead): Promise<unknown> {
    const draft = this.#builder.begin(Opcode.GET, key, as, deadlineMs);
    draft.flags = level | RequestFlag.LEASE | RequestFlag.WANT_MOMENT;
    draft.encoding = purpose;
    draft.bulk = bulk;
    return this.ordered().sendDrafted(draft, undefined);
  }

  write<C extends Change>(key: Key, change: C, how: Write): Promise<Outcomes[C['kind']]> {
    try {
      const { opcode, resultKind } = CHANGES[change.kind];
      const draft = this.#begin(opcode, key, resultKind, how);
      putChange(draft, change);
      const condition = how.if;
      if (typeof condition === 'object') {
        const useAt = draft.extrasBytes + VERSION_USE_AT;
        putVersion(draft, condition.version);
        if (condition.isMoment) draft.extras[useAt] = VERSION_IS_MOMENT;
      } else if (condition) draft.flags |= condition === 'absent' ? RequestFlag.IF_ABSENT : RequestFlag.NO_CREATE;
      if (how.supersedes) draft.marks |= Mark.SUPERSEDES;
      if (how.isLocal) draft.flags |= localFlagOf(opcode);
      const result = this.#send(draft, how);
      if (how.onRenewal)
        this.#router.linkNamed(this.leaderOf(key) ?? '')?.pipeline.beforeRenewal(result, how.onRenewal);
      return (change.kind === 'append' ? result.then(appendedOf) : result) as Promise<Outcomes[C['kind']]>;
    } catch (error) {
      return Promise.reject(error);
    }
  }

  ask(node: string, query: Query): Promise<ResponseFrame> {
    return ask(this.#router, node, query);
  }

  report(...report: Parameters<Cluster['report']>): void {
    this.#router.report(...report);
  }

  watch(watcher: Watcher): () => void {
    this.#router.watches.add(watcher);
    return () => this.#router.watches.remove(watcher);
  }

  async refresh(deadlineMs: number, isAnew = false): Promise<Topology> {
    if (!isAnew) await this.#router.known(deadlineMs);
    return (isAnew ? undefined : this.topology) ?? this.#router.fetchTopology();
  }

  get topology(): Topology | undefined {
    return this.#router.topology;
  }

  get valueBytesMax(): number | undefined {
    return this.#router.valueBytesMax;
  }

  get failoverMs(): number {
    return this.#router.failoverMs;
  }

  leaderOf(key: Key): string | undefined {
    return this.#router.leaderOf(key);
  }

  is(state: string, subject: Key = ''): boolean {
    const router = this.#router;
    if (state === 'inDoubt') return router.isInDoubt(subject);
    if (state === 'cutOff') return router.isCutOff;
    if (state === 'short') return copiesOf(router.topology) === 'short';
    if (state === 'mayLackMajority') return mayLackMajority(router.topology);
    if (state === 'doubtful') return router.linkNamed(subject as string)?.isDoubtful === true;
    if (state === 'far')
      return (router.linkNamed(subject as string)?.roundTrip.lastingMs ?? 0) > NEAR_ROUND_TRIP_MS_MAX;
    return state === 'idle' ? router.isIdle(subject as string) : router.isSlow(subject as string);
  }

  /** @throws HengeError DEADLINE, NOT_ENOUGH_REPLICAS */
  #begin(opcode: number, key: Key, resultKind: ResultKind, how: Sending): Draft {
    const deadlineMs = how.deadlineMs ?? msLeft(this.#router, how.deadlineAt);
    const draft = this.#builder.begin(opcode, key, resultKind, deadlineMs);
    const { level = Level.LEADER } = how;
    const copies = level < 0 ? copiesOf(this.topology) : undefined;
    if (level === Level.MAJORITY && copies === 'short')
      throw new HengeError('NOT_ENOUGH_REPLICAS', 'too few copies are there to confirm a miss');
    if (level === Level.MAJORITY) draft.marks = Mark.AWAITS_NO_COPIES;
    if (how.mustLast) draft.marks |= level === Level.QUORUM ? Mark.OF_LOCK : Mark.MUST_LAST;
    draft.flags = copies === undefined ? level : copies === 'enough' ? Level.QUORUM : Level.LEADER;
    return draft;
  }

  #send(draft: Draft, how: Sending, begun?: Begun): Promise<unknown> {
    const router = this.#router;
    const { bulk } = how;
    draft.bulk = bulk !== 'crowd' ? bulk : router.isCrowded(draft.key) ? this.#crowd : undefined;
    if (how.isOrdered) return this.ordered().sendDrafted(draft, how);
    if (draft.bulk !== this.#crowd) return router.issue(draft, begun);
    const { call, result } = router.callOf(draft);
    router.send(call, begun);
    return result;
  }
}

const isLoadRead = (how: { readonly as: ResultKind }): how is LoadRead => how.as === ResultKind.FRESHNESS;

function putChange(draft: Draft, change: Change): void {
  if (change.kind === 'delete' || change.kind === 'unlock') return;
  draft.extrasBytes = 8;
  putTtl(draft, TTL_AT, change.ttlMs);
  if (change.kind === 'touch') return;
  const { value, keepsTtl, isProtected } = change;
  draft.flags |=
    RequestFlag.WANT_META | (keepsTtl ? RequestFlag.KEEP_TTL : 0) | (isProtected ? RequestFlag.PROTECT : 0);
  draft.encoding = typeof value === 'string' ? Encoding.UTF8 : value.encoding;
  draft.value = typeof value === 'string' ? value : value.bytes;
}

function appendedOf(response: unknown): Outcomes['append'] {
  const { status, extras, value } = response as ResponseFrame;
  return status === Status.OK ? { version: readVersion(extras, 0), length: value.readUInt32LE() } : undefined;
}
