/**
 * Lets the late steps of a start wait for an etcd that stalls, as it may when many nodes start at once. The wait is
 * bounded, because no signal ends a start once the node has taken its name.
 */

import { whenReached } from '../registry/index.js';
import type { Logger } from '../telemetry/log.js';
import type { Health } from './health.js';

/** Longer than an election or a stall of etcd, and shorter than the 30 s in which Kubernetes expects a stop. */
const PATIENCE_MS = 20_000;

/** Returns a function that repeats a step while etcd does not answer. */
export function patientWith(log: Logger, health: Health): <T>(step: () => Promise<T>) => Promise<T> {
  return (step) => {
    const untilMs = performance.now() + PATIENCE_MS;
    const giveUpIfLate = (error: Error): never => {
      if (performance.now() < untilMs) throw error;
      throw new Error(`the registry has not answered for ${PATIENCE_MS} ms: ${error.message}`, { cause: error });
    };
    return whenReached(() => step().catch(giveUpIfLate), log, health);
  };
}
