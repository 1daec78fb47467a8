/** Stores a value with tags: the write waits for its moment, and for the markers of its tags. */

import { Encoding, RequestFlag, type Version } from '../../protocol/index.js';
import { parseTtl } from '../base/times.js';
import type { Lease } from '../calls/answer.js';
import { AnswerKind, copyOfDraft, type Decoder, type Draft, type Found, type Reading } from '../calls/call.js';
import { putVersion } from '../calls/extras.js';
import { putMoment, withEnvelope } from '../codec/envelope.js';
import type { Requests } from '../requests/requests.js';
import type { SetOptions } from './call-options.js';
import type { TagParts } from './calls.js';
import { msLeft } from './marker-store.js';
import { momentOf, NEVER, parseTags } from './options.js';

interface Parts extends TagParts {
  readonly opener: Decoder & { fetch(reading: Reading): Promise<Found | Lease> };
}

/** A keyspace, as a tagged write needs it. */
interface TaggedSpace {
  readonly parts: Parts;
  readonly requests: Requests;
  /** The requests of a call that has its key's turn. */
  readonly steps: () => Requests;
  readonly scope: string;
}

/** `plain`: the SET without tags, whose value is bytes. @throws HengeError INVALID_ARGUMENT, CLOSED */
export function setTagged(
  { parts, requests, steps, scope }: TaggedSpace,
  plain: Draft,
  options: SetOptions,
): Promise<unknown> {
  const { fleet, settings } = parts;
  const tags = [...new Set(parseTags(options.tags === undefined ? [] : options.tags))];
  const given = options.stamp === undefined ? undefined : momentOf(options.stamp, scope);
  fleet.checkOpen();
  const envelope = { scopeBytes: Buffer.byteLength(scope), moment: NEVER, tags, encoding: plain.encoding };
  const bytes = withEnvelope(envelope, plain.value as Uint8Array);
  plain.value = undefined;
  const draft = Object.assign(copyOfDraft(plain), { encoding: Encoding.TAGGED, value: bytes });
  const deadlineAt = fleet.now + draft.deadlineMs;
  const protectMs = options.protect ? parseTtl(options.ttl ?? settings.ttlMs) : 0;
  const prepare = async (): Promise<void> => {
    const [moment] = await Promise.all([
      parts.tags.momentFor(scope, given, deadlineAt),
      parts.tags.prepare(scope, tags, deadlineAt, protectMs),
    ]);
    putMoment(bytes, moment);
    draft.deadlineMs = msLeft(fleet, deadlineAt);
  };
  if (!options.ifAbsent) return requests.send(draft, options, prepare);
  // The steps on the way to a node may change the draft.
  const spare = Object.assign(copyOfDraft(plain), { encoding: Encoding.TAGGED, value: bytes });
  const run = async (): Promise<unknown> =>
    (await steps().send(draft, options)) ?? replaceInvalid(parts, steps(), spare, deadlineAt, options);
  return requests.inTurn(draft, options, { group: 'ifAbsent', patienceMs: Number.POSITIVE_INFINITY, prepare, run });
}

/** For `ifAbsent` an invalidated value is absent, as it is for `get`. */
async function replaceInvalid(
  { fleet, opener }: Parts,
  requests: Requests,
  draft: Draft,
  deadlineAt: number,
  options: SetOptions,
): Promise<Version | undefined> {
  const reading = { key: draft.key, flags: RequestFlag.WANT_META, answer: AnswerKind.FOUND, deadlineAt };
  const found = await opener.fetch(reading);
  if (!('bytes' in found) || found.encoding !== Encoding.TAGGED || (await opener.open(found, reading)))
    return undefined;
  draft.flags &= ~(RequestFlag.IF_ABSENT | RequestFlag.KEEP_TTL);
  putVersion(draft, found.version);
  draft.deadlineMs = msLeft(fleet, deadlineAt);
  return fleet.goOn(() => requests.send(draft, options));
}
