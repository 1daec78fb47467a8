/** The parts of a comparison that have a load of their own. The last ones make up for time that others overran. */
import type { Part } from '../part.js';
import { connectionsPart } from './connections.js';
import { forwardingPart } from './forwarding.js';
import { hitRatioPart } from './hit-ratio.js';
import { httpPart } from './http.js';
import { memoryPart } from './memory.js';
import { joinPart, killPart } from './timelines.js';

export const PARTS: readonly Part[] = [
  memoryPart,
  hitRatioPart,
  killPart,
  joinPart,
  connectionsPart,
  httpPart,
  forwardingPart,
];
