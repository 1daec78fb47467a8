/**
 * Responds to `monitor` and `slow` from the logs of all workers (native/store/usage/request_log.h). A monitor polls and
 * brings its own position, so a node keeps no queue for it. `refusals` gives the refused Redis commands.
 */
import { z } from 'zod';
import { byteText, UserRole } from '../../../protocol/index.js';
import { isRecent, latestClients, type NodeRefusals } from '../../../status/refused-commands.js';
import type { MonitoredRequests, RequestLine, SlowRequests } from '../../../store/index.js';
import type { Rights } from '../../auth/rights.js';
import { isVisible } from './keys.js';
import { type InspectionParts, Prefixes, type Responder, visibleList } from './question.js';

/** Lines of one poll: as many as a worker keeps. Further ones are dropped, which bounds the cost of a monitor. */
const MONITORED_LINES_MAX = 2_048;
/** As many as SLOWLOG shows. */
const SLOW_LINES_MAX = 128;

const MonitorQuestion = z.object({ prefixes: Prefixes, positions: z.base64().default('') });

export function requestResponders({ native, arena }: InspectionParts): Record<string, Responder> {
  return {
    monitor(content, rights): MonitoredRequests<string> {
      const question = MonitorQuestion.parse(content);
      const [prefixes, from] = [visibleList(question.prefixes, rights), Buffer.from(question.positions, 'base64')];
      const { positions, lines, dropped } = native.monitor(prefixes, from, MONITORED_LINES_MAX);
      return { positions: positions.toString('base64'), lines: shownTo(rights, lines), dropped };
    },
    slow(_, rights): SlowRequests<string> {
      // A user who may see no key is refused. An empty list would say that nothing was slow.
      visibleList([''], rights);
      const { microseconds, lines } = native.slowRequests();
      const visible = lines.filter(({ key }) => isVisible(key, rights));
      return { microseconds, lines: shownTo(rights, visible.slice(0, SLOW_LINES_MAX)) };
    },
    refusals(_, rights): NodeRefusals {
      const clients = isAdmin(rights) ? latestClients(arena.refusedCommands(true)) : [];
      return { commands: arena.refusedCommands(false).filter(isRecent), clients };
    },
  };
}

const isAdmin = (rights: Rights | undefined): boolean => rights === undefined || (rights.roles & UserRole.ADMIN) !== 0;

/** Only admins see the addresses of clients. */
function shownTo(rights: Rights | undefined, lines: readonly RequestLine[]): RequestLine<string>[] {
  return lines.map((line) => ({ ...line, key: byteText(line.key), address: isAdmin(rights) ? line.address : '' }));
}
