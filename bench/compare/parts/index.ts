/** The parts of a comparison that have a load of their own. */
import type { Part } from '../part.js';
import { connectionsPart } from './connections.js';
import { killPart, silencePart } from './faults.js';
import { forwardingPart } from './forwarding.js';
import { hitRatioPart } from './hit-ratio.js';
import { httpPart } from './http.js';
import { joinPart, largeJoinPart } from './joins.js';
import { memoryPart } from './memory.js';
import { partitionPart } from './partition.js';
import { slowPart } from './slow.js';
import { spreadPart } from './spread.js';

/** These take as long as the machine needs for their work. */
export const FIXED_PARTS: readonly Part[] = [
  killPart,
  silencePart,
  partitionPart,
  slowPart,
  joinPart,
  largeJoinPart,
  memoryPart,
  hitRatioPart,
];

/** These fill the time that they get with short rounds. */
export const TIMED_PARTS: readonly Part[] = [connectionsPart, httpPart, forwardingPart, spreadPart];
