/** The links of a quiet cluster end without lag, also while a member is away. */

import type { World } from '../world/world.js';
import type { Complaint } from './history.js';
import { LAG_MS_MAX } from './lag.js';

export function checkLinks({ nodes, layout }: World): Complaint[] {
  const present = nodes.filter(({ isUp, member }) => isUp && layout.isPresent(member.number));
  return present.flatMap((node) => {
    const native = node.workers.find(({ isDead }) => !isDead)?.native;
    const peers = present.filter((peer) => peer !== node);
    return peers.flatMap(({ name, member }) => {
      const link = native?.readLink(member.number);
      if (link?.isAhead) return [`${node.name} lags behind ${name}`];
      return link && link.owedMs > LAG_MS_MAX ? [`${node.name} owes ${name} old writes`] : [];
    });
  });
}
