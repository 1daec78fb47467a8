/**
 * Runs with planned changes of members and no faults: every call must succeed, at any level, within the time of a call
 * and a hand-over.
 */
import { WAIT_MS_MAX } from '../world/moves.js';
import { type Complaint, describeOperation, type Operation } from './history.js';

/** The longest time of a call without any change, with network delays and the client's pauses. */
const CALL_MS_MAX = 10;

/**
 * A client needs 250 ms to find out that a new member drops its packets (docs/client/connecting.md). Meanwhile the
 * call's slot may move on to the next new member, and to a third.
 */
const TRIALS_MS_MAX = 3 * 250;

export function checkQuiet(operations: readonly Operation[], dropsPackets = false): Complaint[] {
  return operations.flatMap((operation) => {
    if (operation.outcome === 'failed' || operation.outcome === 'unknown') {
      return [`a planned change made a call fail: ${describeOperation(operation)}`];
    }
    const tookMs = operation.endedMs - operation.beganMs;
    const isSlow = tookMs > WAIT_MS_MAX + CALL_MS_MAX + (dropsPackets ? TRIALS_MS_MAX : 0);
    return isSlow ? [`a call took ${tookMs.toFixed(1)} ms: ${describeOperation(operation)}`] : [];
  });
}
