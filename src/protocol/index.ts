/** The wire: everything that both ends of a connection must agree on. */

export { backoffMs, withJitter } from './backoff.js';
export { FAILOVER_MS_MIN, failoverMsOf, leaseMsOf } from './failover.js';
export * from './failure.js';
export * from './frames.js';
export * from './handed-slots.js';
export * from './hello.js';
export * from './inspection.js';
export * from './key-facts.js';
export * from './opcodes.js';
export * from './password.js';
export * from './spec.js';
export * from './topology-delta.js';
export * from './version.js';
