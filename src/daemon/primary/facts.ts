/** Collects the facts for a node's health (health.ts) that the control plane, the registry and TLS know. */
import type { ControlPlane, Registry } from '../../cluster/index.js';
import type { Certificates } from '../auth/certificates.js';
import type { NodeFacts } from './health.js';

export function clusterFacts(
  plane: ControlPlane,
  registry: Registry,
  certificates: Certificates | undefined,
): Omit<NodeFacts, 'isDraining' | 'isAnswering' | 'isFenced' | 'slotsLed'> {
  const { clocks, brokenLinks } = plane.member.copies;
  return {
    hasLease: plane.member.hasLease,
    self: plane.self,
    isCutOff: plane.isCutOff,
    members: plane.view.members.map(({ name }) => name),
    whyNoRoom: plane.whyNoRoom,
    hasLivingMembers: plane.hasLivingMembers,
    isCoordinator: plane.isCoordinator,
    isClockOff: plane.member.isClockOff,
    peerClocksAheadMs: Object.values(clocks.peersAheadMs),
    brokenLinks: [...brokenLinks, ...plane.unreached],
    whyRegistryUnwritable: registry.whyUnwritable,
    certificate: certificates?.state,
  };
}
