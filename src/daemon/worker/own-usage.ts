/**
 * The usage of this node alone, for its metrics. The primary process asks over its channel, so a scrape counts neither
 * as a connection nor as a request, and it gets only the finished rows.
 */
import type { Topology } from '../../client/index.js';
import { RESPONSE_HEADER_BYTES, Status } from '../../protocol/index.js';
import { readUsage } from '../../usage/gather.js';
import type { UsageReport } from '../../usage/report.js';
import type { Inspector } from './inspection/inspector.js';

/** More than there are labels, so that telemetry/usage-labels.ts can prefer those that it has. */
const ROWS_MAX = 48;
/** A response begins with its length. */
const STATUS_AT = 4;
/** No member has this name. A node has metrics even while it is away, or no member. */
const SELF = { name: 'this node', state: 'in' };

/** @throws Error if the worker has too many walks to make */
export function readOwnUsage(
  inspector: Inspector,
  within: readonly string[],
  { rf, members }: { readonly rf: number; readonly members: readonly object[] },
): Promise<UsageReport> {
  const topology = { rf, members: [SELF, ...members.slice(1)] } as unknown as Topology;
  const operate = async (_: string, question: object) => {
    // Every inspector knows the question `usage`.
    const frame = (await inspector.respond(0, question, undefined)) as Buffer;
    const text = frame.toString('utf8', RESPONSE_HEADER_BYTES);
    if (frame[STATUS_AT] !== Status.OK) throw new Error(text);
    return JSON.parse(text);
  };
  const options = { within, nodes: [SELF.name], isQuick: true, isForLabels: true, rowsMax: ROWS_MAX };
  return readUsage({ topology: async () => topology, operate }, options);
}
