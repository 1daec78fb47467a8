/** The reserved keys of links between regions (docs/internals/protocol.md, "Regions"). Every clear spares them. */
import { reservedKey } from '../client/base/reserved.js';

const own = (name: string): string => reservedKey('', `region:${name}`);

export const NOTE_PREFIX = own('note{');
/** All that a follower may read. It is also the name of the channel on which new batches are published. */
export const LOG_PREFIX = own('log');
export const HEAD_KEY = `${LOG_PREFIX}:head`;
export const REPORT_KEY = own('report');
export const batchKey = (number: number): string => `${LOG_PREFIX}:${number}`;
/** At the origin: how far a follower has come. */
export const progressKey = (follower: string): string => own(`progress:${follower}`);
/** At the follower: how far it has come. */
export const cursorKey = (link: string): string => own(`cursor:${link}`);
