/**
 * The contenders of a comparison. A contender is a server program, started in some shape, with one of its Node clients.
 * All servers start under equal conditions (conditions.ts).
 */

export * from '../../../rig/programs.js';
export { BATCHING_CLIENTS, CLIENTS, type ClientName, clientsOf } from './clients.js';
export {
  coresFor,
  loadCommand,
  onServerCores,
  ownCores,
  pinSelf,
  serverPrefix,
  visitorCores,
  withoutPriority,
} from './conditions.js';
export { type Access, openDriver, type ValueFormat } from './drivers.js';
export { type Conditions, describeConditions, differencesOf, inspect } from './inspection.js';
export type { Master } from './replica-wait.js';
export {
  accessOf,
  canRun,
  contenderOf,
  mastersOf,
  type Place,
  placeOf,
  type Servers,
  type Shape,
  startScript,
  startServers,
  type Tuning,
  withWait,
} from './servers.js';
export { cpuSecondsOfThreads } from './threads.js';
