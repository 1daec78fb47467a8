/**
 * Invalidations between regions (docs/operating/regions.md; docs/internals/replication.md, rules 41 to 45). Everything
 * here is a client of the two clusters, and takes its timers from the client, so the simulator runs it unchanged.
 *
 *   write ─▶ note ─▶ notes.ts ─▶ log-writer.ts ─▶ the log ═══▶ following.ts ─▶ replay.ts ─▶ delete
 *   └───────────────── origin ──────────────────────────┘     └────────────── follower ───────────┘
 */
export { type GrantParts, grant, RegionRefusal } from './grants.js';
export { type Joined, join } from './joining.js';
export type { Origin } from './origin.js';
export { Relay, type RelayEnv } from './relay.js';
export type { Journals } from './replay.js';
export { type RelayReport, readReport } from './report.js';
export { freshId } from './surroundings.js';
export { Vault } from './vault.js';
export { walkAll } from './walks.js';
