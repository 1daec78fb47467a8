/**
 * Pure functions that compute the slot of a key (slot.ts), the slot table of a list of members (points.ts, table.ts,
 * leaders.ts), the replica sets of an epoch from the published table (published.ts, replica-sets.ts), and which copies
 * move between two tables, and at what cost (plan.ts, capacity.ts). Other folders import this file only.
 */

export * from './balance.js';
export * from './capacity.js';
export * from './leaders.js';
export * from './plan.js';
export * from './points.js';
export * from './published.js';
export * from './redundancy.js';
export * from './replica-sets.js';
export * from './slot.js';
export * from './table.js';
export { type LargeSlots, type TagSkew, tagSkewsOf } from './tag-skew.js';
