/** Repeats the steps of a node's start while the registry does not respond, as when many nodes start at once. */
import { setTimeout as sleep } from 'node:timers/promises';
import { ConfigError } from '../config/config.js';
import type { Logger } from '../log/log.js';
import { EtcdError } from './etcd/gateway.js';
import { KubernetesError } from './kubernetes/api.js';

interface StartProgress {
  starting(step: string): void;
}

/** Longer than an election or a stall of etcd, and shorter than the 30 s in which Kubernetes expects a stop. */
const RETRY_MS_MAX = 20_000;

/** For the late steps. Their wait is bounded, because no signal ends a start once the node has taken its name. */
export function boundedRetry(log: Logger, health: StartProgress): <T>(step: () => Promise<T>) => Promise<T> {
  return (step) => {
    const untilMs = performance.now() + RETRY_MS_MAX;
    const giveUpIfLate = (error: Error): never => {
      if (performance.now() < untilMs) throw error;
      throw new Error(`the registry has not answered for ${RETRY_MS_MAX} ms: ${error.message}`, { cause: error });
    };
    return whenReached(() => step().catch(giveUpIfLate), log, health);
  };
}

/** How long a starting node waits before it asks a silent registry again. */
const ASK_AGAIN_MS = 1_000;

/** Repeats `run` until the registry is within reach. @throws ConfigError when Kubernetes refuses a request */
export async function whenReached<T>(run: () => Promise<T>, log: Logger, health: StartProgress): Promise<T> {
  // Each kind of error is logged once: a server may be silent at first, and then turn out to be the wrong one.
  const logged = new Set<unknown>();
  for (;;) {
    try {
      return await run();
    } catch (error) {
      if (error instanceof KubernetesError && !error.isTransient) throw new ConfigError(error.message);
      if (!((error instanceof EtcdError || error instanceof KubernetesError) && error.isTransient)) throw error;
      health.starting(`waiting for the registry: ${error.message}`);
      const message = `the registry does not answer, and the node waits: ${error.message}`;
      if (!logged.has(error.constructor)) log.warn({ event: 'registry-failed', err: error }, message);
      logged.add(error.constructor);
      await sleep(ASK_AGAIN_MS);
    }
  }
}
