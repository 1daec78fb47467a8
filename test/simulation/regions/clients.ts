/**
 * Real clients whose commands reach a node's primary process, which simulated workers do not pass on. A command and
 * its response take the network's time, and wait while their direction is cut.
 */
import type { ConnectOptions, Henge } from '../../../src/client/index.js';
import type { RegionCommand } from '../../../src/cluster/index.js';
import type { NewClient } from '../../../src/daemon/regions/origin.js';
import type { Process } from './process.js';
import { type Federation, originOf, type Region, seedsOf } from './region.js';

const RESEND_MS = 200;

export const urlOf = ({ name }: Region): string => `henge://${name}`;

export const newClientIn =
  (process: Process, federation: Federation): NewClient =>
  (url, { name: _, ...options }) => {
    const region = originOf(federation, { name: new URL(url).hostname });
    return connectWithCommands(process, region, { ...options, seeds: seedsOf(region) });
  };

export function connectWithCommands(process: Process, region: Region, options: ConnectOptions): Henge {
  const cache = process.connect(options);
  cache.operate = (name, command, deadlineMs) =>
    send(process, region, { name, command: command as RegionCommand, deadlineMs });
  return cache;
}

interface Request {
  readonly name: string;
  readonly command: RegionCommand;
  readonly deadlineMs: number;
}

export function send(process: Process, region: Region, { name, command, deadlineMs }: Request): Promise<unknown> {
  const { network, schedule, nodes } = region.world;
  const endMs = schedule.nowMs + deadlineMs;
  const carry = (from: string, to: string, arrived: () => void): void => {
    const { isCut, delayMs } = network.direction(from, to);
    if (!isCut) schedule.after(delayMs, arrived);
    else if (schedule.nowMs < endMs) schedule.after(RESEND_MS, () => carry(from, to, arrived));
  };
  return new Promise((resolve, reject) => {
    const node = nodes.find((one) => one.name === name);
    if (node === undefined) return reject(new Error('no member is present'));
    const timer = setTimeout(() => reject(new Error(`${name} does not answer`)), deadlineMs);
    const respond = (given: unknown): void =>
      carry(name, process.host, () =>
        process.enter(() => {
          clearTimeout(timer);
          (given instanceof Error ? reject : resolve)(given);
        }),
      );
    carry(process.host, name, () => {
      const desk = region.desks.get(node);
      if (desk === undefined) respond(new Error(`${name} is down`));
      else desk.operate(command, respond);
    });
  });
}
