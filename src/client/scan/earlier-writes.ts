/** Lets a clear come after the writes that were called before it. */

import { Opcode } from '../../protocol/index.js';
import { HengeError } from '../base/errors.js';
import { clearTimeout, setTimeout } from '../base/timers.js';
import { type Call, rawDraft } from '../calls/call.js';
import type { Fleet } from '../routing/fleet.js';
import type { Step } from './walk.js';

type FirstStep = Step & { readonly markMs?: number };

export const isDoubtful = (fleet: Fleet, node: string): boolean => fleet.linkNamed(node)?.isDoubtful === true;

/**
 * A node runs the requests of a connection in order, so a request behind the writes passes them. Those that it has
 * refused, or that are not sent yet, must end first. Resolves to the time that this took. @throws HengeError DEADLINE
 */
export async function passEarlierWrites(fleet: Fleet, nodes: readonly string[], step: FirstStep): Promise<number> {
  const prefix = Buffer.from(step.prefix as string);
  const isMeant = (call: Call): boolean =>
    !call.isSettled && call.isWrite && call.key.subarray(0, prefix.length).equals(prefix);
  const pipelines = nodes.flatMap((node) => fleet.linkNamed(node)?.pipeline ?? []);
  const held = fleet.held.calls.filter(isMeant);
  const piped = pipelines.flatMap((pipeline) => [...pipeline.waiting(true), ...pipeline.waiting(false)]);
  const earlier = piped.filter(isMeant);
  await passSent(fleet, nodes, step.deadlineMs);
  const delayed = earlier.filter((call) => call.attempts > 0 || call.isUnsent);
  const open = [...held, ...delayed].filter((call) => !call.isSettled);
  if (open.length === 0) return 0;
  const beganAt = fleet.now;
  await endOf(open, step.markMs ?? step.deadlineMs);
  return fleet.now - beganAt;
}

async function passSent(fleet: Fleet, nodes: readonly string[], deadlineMs: number): Promise<void> {
  const isIdle = (node: string): boolean =>
    fleet.isIdle(node) &&
    !fleet
      .linkNamed(node)
      ?.pipeline.waiting(true)
      .some((call) => call.isWrite);
  const awaited = nodes.filter(
    (node) => fleet.linkNamed(node)?.pipeline.inFlight && !isDoubtful(fleet, node) && !isIdle(node),
  );
  // If a node does not answer, the first step finds that out.
  await Promise.allSettled(awaited.map((node) => fleet.issueTo(node, rawDraft(Opcode.NOOP, deadlineMs))));
}

function endOf(calls: readonly Call[], deadlineMs: number): Promise<void> {
  return new Promise((resolve, reject) => {
    const late = (): void => reject(new HengeError('DEADLINE', 'earlier writes of this client were still waiting'));
    const timer = setTimeout(late, deadlineMs);
    let left = calls.length;
    const ended = (): void => {
      if (--left > 0) return;
      clearTimeout(timer);
      resolve();
    };
    for (const call of calls) call.onEnd(ended);
  });
}
