/**
 * Decides whether a node belongs to this client's cluster. Addresses are reused, and two clusters may have the same
 * node names and numbers. The first node that responds defines the cluster.
 *
 * A node names its cluster in its response to HELLO. Nodes of the release 82fccb06 do not, so their topology is
 * compared with the client's. That cannot tell apart two clusters that agree in names, numbers and addresses, unless
 * the other one has a lower epoch.
 */

import { Opcode, type ResponseFrame, requestFrame, Status } from '../../protocol/index.js';
import { HELLO_ID, type Welcome } from '../connection/credentials.js';
import type { Kinship } from '../connection/link-events.js';
import { parseTopology, type RouteMember, type Topology } from './routes.js';

/** How often a node is asked for its topology while the client's first one is still on its way. */
const ASKS_MAX = 3;

export class Identity {
  /** Undefined until a node of the cluster has named it. */
  clusterId: string | undefined;
  /** The newest topology of the cluster. */
  topology: Topology | undefined;

  /** The last step of a handshake: yields requests, and gets their responses. @throws TypeError for a bad topology */
  *check(welcome: Welcome): Generator<Buffer, Kinship, ResponseFrame> {
    let kinship = this.#judge(welcome, undefined);
    for (let asks = 0; kinship === 'unknown' && asks < ASKS_MAX; asks++) {
      const { status, value } = yield requestFrame({ opcode: Opcode.TOPOLOGY, id: HELLO_ID });
      if (status !== Status.OK) break;
      const topology = parseTopology(value.toString());
      kinship = this.#judge(welcome, topology);
      if (kinship === 'own') this.topology ??= topology;
    }
    if (kinship === 'own') this.clusterId ??= welcome.clusterId;
    return kinship;
  }

  equals(other: Identity): boolean {
    return this.clusterId !== undefined && this.clusterId === other.clusterId;
  }

  #judge({ clusterId, nodeName }: Welcome, theirs: Topology | undefined): Kinship {
    const ours = this.topology;
    if (clusterId !== undefined && this.clusterId !== undefined)
      return clusterId === this.clusterId ? 'own' : 'foreign';
    const isFirst = ours === undefined && this.clusterId === undefined;
    if (isFirst) return clusterId === undefined && theirs === undefined ? 'unknown' : 'own';
    if (ours === undefined || theirs === undefined) return 'unknown';
    // A node of our own that is behind catches up, and passes at its next attempt.
    return theirs.epoch >= ours.epoch && isSameCluster(ours, theirs, nodeName) ? 'own' : 'foreign';
  }
}

/** Whether two topologies can be of one cluster. The address of `witness`, who sent `theirs`, proves nothing. */
function isSameCluster(ours: Topology, theirs: Topology, witness: string): boolean {
  // An epoch has one slot table, and a cluster never gives a number to a second name.
  if (ours.rf !== theirs.rf || (ours.epoch === theirs.epoch && ours.table.id !== theirs.table.id)) return false;
  const byNumber = new Map(theirs.members.map((member) => [member.number, member]));
  const twinOf = (member: RouteMember): RouteMember | undefined => byNumber.get(member.number);
  if (ours.members.some((member) => (twinOf(member) ?? member).name !== member.name)) return false;
  const others = ours.members.filter(({ name, address }) => name !== witness && address !== '');
  // A node that has just started may not know all addresses yet.
  const comparable = others.filter((member) => twinOf(member)?.address !== '');
  if (comparable.length === 0) return ours.members.some((member) => twinOf(member) !== undefined);
  return comparable.some((member) => twinOf(member)?.address === member.address);
}
