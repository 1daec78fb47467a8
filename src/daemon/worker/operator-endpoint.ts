/**
 * Takes operators' commands and questions from the data port. The worker checks them. The primary process runs them,
 * because only that process uses the registry and knows all workers. An orphaned worker refuses them. The worker
 * itself responds to the questions about its slots and its keys (inspection/).
 */
import {
  NodeQuestion,
  OperatorCommand,
  QuotaCommand,
  type QuotaList,
  RegionCommand,
  StopCommand,
} from '../../cluster/index.js';
import { byteText, commonPrefixes, responseFrame, Status, textFrame, UserRole } from '../../protocol/index.js';
import type { ControlFrame, SlotBits } from '../../store/index.js';
import { contentOf } from '../../system/body.js';
import type { Rights } from '../auth/rights.js';
import type { Asker, FromWorker, OperatorOutcome } from '../ipc/messages.js';
import type { Inspector } from './inspection/inspector.js';

/** The most commands that may wait for the primary process. */
const WAITING_MAX = 16;

const AnyCommand = OperatorCommand.or(NodeQuestion).or(QuotaCommand).or(RegionCommand).or(StopCommand);
type AnyCommand = OperatorCommand | NodeQuestion | QuotaCommand | RegionCommand | StopCommand;

export class OperatorEndpoint {
  readonly #waiting = new Map<number, (outcome: OperatorOutcome) => void>();
  #lastId = 0;

  constructor(
    private readonly tell: (message: FromWorker) => void,
    private readonly ledSlots: () => SlotBits,
    private readonly inspector: Inspector,
  ) {}

  /** Resolves to the frame that responds to the request; never rejects. */
  async respond({ requestId: id, value }: ControlFrame, by: Asker, rights: Rights | undefined): Promise<Buffer> {
    const content = contentOf(value.toString());
    const inspected = this.inspector.respond(id, content, rights);
    if (inspected !== undefined) return inspected;
    const { data: command } = AnyCommand.safeParse(content);
    if (command === undefined) return refusal(id, 'unknown command for operators');
    const forbidden = whyForbidden(command, rights);
    if (forbidden !== undefined) return refusal(id, forbidden);
    if (command.kind === 'slots') {
      return textFrame(Status.OK, id, JSON.stringify({ led: Buffer.from(this.ledSlots()).toString('base64') }));
    }
    if (this.#waiting.size >= WAITING_MAX) return responseFrame({ status: Status.BUSY, id });
    if (!process.connected) return refusal(id, 'the primary process of this node is gone: ask another node');
    const outcome = await new Promise<OperatorOutcome>((resolve) => {
      this.#waiting.set(++this.#lastId, resolve);
      this.tell({ kind: 'operate', id: this.#lastId, command, by });
    });
    if ('refusal' in outcome) return refusal(id, outcome.refusal);
    const status = command.kind === 'quotas' ? visibleQuotas(outcome.status as QuotaList, rights) : outcome.status;
    return textFrame(Status.OK, id, JSON.stringify(status));
  }

  operated(id: number, outcome: OperatorOutcome): void {
    this.#waiting.get(id)?.(outcome);
    this.#waiting.delete(id);
  }

  /** Responds to all waiting commands, because the primary process has ended. */
  close(): void {
    for (const id of [...this.#waiting.keys()]) {
      this.operated(id, { refusal: 'the primary process of this node ended: the command may have been done' });
    }
  }
}

function whyForbidden(command: AnyCommand, rights?: Rights): string | undefined {
  if (rights === undefined || (rights.roles & UserRole.ADMIN) !== 0) return undefined;
  if (command.kind === 'progress' || (command.kind === 'regions' && rights.followed === undefined)) return undefined;
  if (command.kind === 'quotas' && rights.followed === undefined) return undefined;
  if (command.kind === 'losses' && !command.isAcknowledged && rights.followed === undefined) return undefined;
  if (command.kind !== 'follow') return 'this user has no right to do that: it needs admin';
  const { followed } = rights;
  if (followed === undefined) return 'this user has no right to do that: it needs the role region';
  const other = command.wish.prefixes.find(({ prefix }) => !followed.some((allowed) => prefix.startsWith(allowed)));
  return other && `this user may not follow '${other.prefix}': it begins with none of its prefixes`;
}

/** A user sees the quotas that cover some of the keys that it may read. */
function visibleQuotas(list: QuotaList, rights?: Rights): QuotaList {
  const isVisible = (prefix: string) => commonPrefixes([byteText(prefix)], rights?.visible ?? ['']).length > 0;
  return { ...list, quotas: list.quotas.filter(({ prefix }) => isVisible(prefix)) };
}

const refusal = (id: number, sentence: string): Buffer => textFrame(Status.REFUSED, id, sentence);
