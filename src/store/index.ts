/** The typed face of the native store: what the daemon may use of it. */
export * from './addon.js';
export { type FeedDial, SIBLING } from './channels.js';
export * from './connections.js';
export * from './descriptors.js';
export * from './finding.js';
export * from './forwarding.js';
export type { HeartbeatNews, HeartbeatResponse, LinkReading } from './heartbeats.js';
export * from './inspection.js';
export { checkPlatform, loadAddon } from './load.js';
export type { ArenaQuota } from './quotas.js';
export * from './refused-commands.js';
export * from './slots.js';
export * from './streams.js';
export { Throttling } from './throttling.js';
export * from './tls.js';
export * from './usage.js';
