/**
 * The HTTP responses that need the node's state: health, metrics, the dashboard's figures, and operators' commands.
 * They are made on the main thread, for requests that the HTTP thread has parsed and authorized.
 */

import type { OperatorCommand } from '../../cluster/index.js';
import { withoutRows } from '../../protocol/index.js';
import type { HealthReport } from '../../status/health.js';
import { visiblePrefixes } from '../auth/rights.js';
import { ConfigError } from '../config/config.js';
import type { Logger } from '../log/log.js';
import type { Timeline } from '../log/timeline.js';
import {
  findingFor,
  readCluster,
  readHistory,
  readRefusals,
  readShares,
  readTraffic,
  refusalsFor,
  shared,
  trafficFor,
} from './figures.js';
import type { Caller } from './gate.js';
import type { NodeRequest } from './messages.js';
import type { NodeState } from './node-state.js';
import { errorReply, HttpError, jsonReply, type Reply, TEXT_TYPE } from './respond.js';
import { readSlots } from './slot-map.js';

export interface PageParts {
  readonly health: { readonly report: HealthReport };
  readonly log: Logger;
  readonly timeline: Timeline;
}

type Page = (caller: Caller) => Reply | Promise<Reply>;

export class Pages {
  #shown: NodeState | undefined;
  readonly #view = shared(() => readCluster(this.#node));
  readonly #history = shared(() => readHistory(this.#node));
  readonly #traffic = shared(() => readTraffic(this.#node));
  readonly #refusals = shared(() => readRefusals(this.#node));
  readonly #shares = shared(() => readShares(this.#node));
  readonly #slots = shared(() => readSlots(this.#node));

  constructor(private readonly parts: PageParts) {}

  get paths(): readonly string[] {
    return Object.keys(this.#pages);
  }

  show(node: NodeState): void {
    this.#shown = node;
  }

  /** Never rejects. */
  async replyTo(request: NodeRequest): Promise<Reply> {
    try {
      if (request.kind === 'command') return await this.#operate(request.command, request.caller);
      return await (this.#pages[request.path] as Page)(request.caller);
    } catch (error) {
      return errorReply(error, request.kind === 'command' ? 'POST' : 'GET', this.parts.log);
    }
  }

  /** @throws HttpError while the node starts */
  get #node(): NodeState {
    if (this.#shown === undefined) throw new HttpError(503, 'the node is starting');
    return this.#shown;
  }

  readonly #pages: Readonly<Record<string, Page>> = {
    // This response proves that the event loops of both threads run.
    '/livez': () => ({ status: 200, type: TEXT_TYPE, body: 'ok\n' }),
    '/readyz': () => this.#readiness(),
    '/metrics': async (caller) => {
      const metrics = await this.#node.metrics();
      return { status: 200, type: metrics.contentType, body: await metrics.text(visiblePrefixes(caller)) };
    },
    '/v1/topology': () => jsonReply(200, withoutRows(this.#node.topology)),
    '/v1/rebalance': () => jsonReply(200, this.#node.rebalance),
    '/v1/regions': () => jsonReply(200, this.#node.regions),
    '/v1/cluster': async (caller) => {
      const { readAtMs, ...view } = await this.#view();
      const rights = { roles: caller.roles, maySeeKeys: visiblePrefixes(caller).length > 0 };
      const findings = await Promise.all(view.findings.map((one) => findingFor(caller, one, this.#traffic)));
      const origin = { servedBy: this.#node.name, agoMs: Math.round(performance.now() - readAtMs) };
      return jsonReply(200, { ...view, ...origin, findings, happened: this.parts.timeline.latest, ...rights });
    },
    '/v1/history': async () => {
      const notes = (await this.#history()).map(({ atMs, ...noted }) => ({ agoMs: Date.now() - atMs, ...noted }));
      return jsonReply(200, notes);
    },
    '/v1/load': async () => jsonReply(200, { load: await this.#shares() }),
    '/v1/refusals': async (caller) => jsonReply(200, { refusals: refusalsFor(caller, await this.#refusals()) }),
    '/v1/slots': async () => jsonReply(200, await this.#slots()),
    '/v1/traffic': async (caller) => jsonReply(200, trafficFor(caller, await this.#traffic())),
  };

  #readiness(): Reply {
    const { reasons, warnings } = this.parts.health.report;
    const isReady = reasons.length === 0;
    return jsonReply(isReady ? 200 : 503, {
      ready: isReady,
      reasons: reasons.map(({ text }) => text),
      ...(warnings.length > 0 && { warnings: warnings.map(({ text }) => text) }),
    });
  }

  async #operate(command: OperatorCommand, caller: Caller): Promise<Reply> {
    const warnings =
      command.kind === 'drain' || command.kind === 'weight' ? await this.#node.warnOf(command) : undefined;
    const status = await this.#node.operate(command, caller).catch((error: unknown) => {
      throw error instanceof ConfigError ? new HttpError(409, error.message) : error;
    });
    return jsonReply(command.kind === 'plan' ? 200 : 202, { warnings, ...status, ...echoOf(command) });
  }
}

/** The response to a command for a member repeats what was asked. */
function echoOf(command: OperatorCommand): object {
  if (!('member' in command)) return {};
  const { member } = command;
  if (command.kind === 'weight' || command.kind === 'plan') return { member, weight: command.weight };
  const states: Partial<Record<OperatorCommand['kind'], string>> = { drain: 'drain', keep: 'in', remove: 'gone' };
  return { member, wanted: states[command.kind] };
}
