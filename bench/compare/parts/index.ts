/** The parts of a comparison that do not measure speed at rest. */
import type { Part } from '../part.js';
import { hitRatioPart } from './hit-ratio.js';
import { memoryPart } from './memory.js';
import { joinPart, killPart } from './timelines.js';

export const PARTS: readonly Part[] = [memoryPart, hitRatioPart, joinPart, killPart];
