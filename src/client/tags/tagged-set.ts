/** Stores a value with tags: the write waits for its moment, and for the markers of its tags. */

import { Encoding, RequestFlag, type Version } from '../../protocol/index.js';
import { AnswerKind, copyOfDraft, type Draft } from '../calls/call.js';
import { putVersion } from '../calls/extras.js';
import { parseTtl, type SetOptions } from '../options.js';
import type { Requests, Shared } from '../requests.js';
import { putMoment, withEnvelope } from './envelope.js';
import { msLeft } from './marker-store.js';
import { momentOf, NEVER, parseTags } from './options.js';

/** `plain`: the SET without tags, whose value is bytes. @throws HengeError INVALID_ARGUMENT, CLOSED */
export function setTagged(
  shared: Shared,
  requests: Requests,
  scope: string,
  plain: Draft,
  options: SetOptions,
): Promise<unknown> {
  const { fleet, settings } = shared;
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
      shared.tags.momentFor(scope, given, deadlineAt),
      shared.tags.prepare(scope, tags, deadlineAt, protectMs),
    ]);
    putMoment(bytes, moment);
    draft.deadlineMs = msLeft(fleet, deadlineAt);
  };
  // The steps on the way to a node may change the draft.
  const spare = options.ifAbsent
    ? Object.assign(copyOfDraft(plain), { encoding: Encoding.TAGGED, value: bytes })
    : undefined;
  const sent = requests.sendAfter(draft, prepare, options);
  if (spare === undefined) return sent;
  return sent.then((version) => version ?? replaceInvalid(shared, requests, spare, deadlineAt, options));
}

/** For `ifAbsent` an invalidated value is absent, as it is for `get`. */
async function replaceInvalid(
  { fleet, opener }: Shared,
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
