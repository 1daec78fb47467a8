/** Planted bugs of tags (mutations.ts lists them), at the place where the client issues its requests. */
import { ReadFlag, ResultKind } from '../../../src/client/calls/call.js';
import type { Draft } from '../../../src/client/calls/request.js';
import { NEVER } from '../../../src/client/tags/options.js';
import { Opcode, RequestFlag, VERSION_BYTES } from '../../../src/protocol/index.js';
import type { Mutations } from './mutations.js';

const KIND = /henge:(clock|group|tag)/;

/** Rewrites the request for a clock or a marker, or its result. */
export function mutatedIssue(draft: Draft, mutations: Mutations, issue: () => Promise<unknown>): Promise<unknown> {
  const kind = mutations.size === 0 ? undefined : KIND.exec(String(draft.key))?.[1];
  if (kind === undefined) return issue();
  const { opcode, flags, resultKind } = draft;
  const isRead = opcode === Opcode.GET;
  if (mutations.has('groupKept') && opcode === Opcode.DELETE && kind === 'group') return Promise.resolve(true);
  if (mutations.has('markersFromAnyCopy') && isRead) draft.flags = (flags & ~RequestFlag.LEVEL_MASK) | ReadFlag.NEAREST;
  const isReplacing = opcode === Opcode.SET && (flags & RequestFlag.IF_VERSION) !== 0;
  const isRefill = isReplacing && String(draft.value).endsWith(NEVER);
  if (kind === 'clock' ? mutations.has('clockUnproven') && isReplacing : mutations.has('blindRefill') && isRefill) {
    draft.flags &= ~RequestFlag.IF_VERSION;
    draft.extrasBytes -= VERSION_BYTES;
  }
  if (mutations.has('staleForGood') && isReplacing && !isRefill) draft.extras.fill(0, 0, 8);
  const isMarkerRead = isRead && kind === 'tag' && resultKind === ResultKind.VALUE;
  return mutations.has('missingIsValid') && isMarkerRead
    ? issue().then((text) => (typeof text === 'string' ? text : NEVER + NEVER))
    : issue();
}
