/**
 * How a node stops that will return. It marks itself as resting (alive/NAME), and the next epoch gives its slots to
 * other leaders. They fetch from it what they lack, while it redirects its clients. When they report that they have
 * done so, its daemon ends. So no acknowledged write is lost, and no connection closes with a request in flight.
 */
import type { ControlPlane, StopCommand, StopResponse } from '../../cluster/index.js';
import { stopWarnings } from '../../status/shrinking.js';
import { until } from '../../system/until.js';
import { ConfigError } from '../config/config.js';
import type { Logger } from '../log/log.js';
import type { WriteCheck } from '../registry/write-check.js';
import type { RestartCheck } from './restart-check.js';

/** The shortest time in the new epoch. Clients learn of it meanwhile, and so do nodes that cannot report. */
const FAREWELL_MS = 1_000;
/** With the default wait for clients, this stays within the 45 s that the systemd unit gives a stop. */
const MOVE_MS_MAX = 10_000;
const POLL_MS = 10;

/** Resolves when the node may end, with or without other leaders for its slots. */
export async function rest(plane: ControlPlane, log: Logger, signal: AbortSignal, timeoutMs: number): Promise<void> {
  const { self, view } = plane;
  if (view.members.length === 1 || self === undefined || self.isJoining === true) return;
  for (const { code, text } of stopWarnings(view, self.name)) log.warn({ event: 'change-warning', code }, text);
  plane.member.rest();
  const askedAtMs = performance.now();
  const waitedMs = (): number => Math.round(performance.now() - askedAtMs);
  const isInVain = (): boolean => signal.aborted || !plane.hasOthers;
  const isOverdue = (): boolean => waitedMs() >= plane.reliefMsMax(timeoutMs);
  const waitFor = (holds: () => boolean) => until(() => holds() || isInVain() || isOverdue(), POLL_MS, Infinity);
  const warn = (text: string): void => log.warn({ event: 'unrelieved', tookMs: waitedMs() }, text);

  const isAway = (): boolean => plane.self?.isResting === true;
  await waitFor(isAway);
  if (!isAway()) return warn('no other node leads the slots of this node yet; it stops nevertheless');
  log.info(
    { event: 'resting', tookMs: waitedMs(), epoch: plane.view.epoch },
    'other nodes lead the slots of this node',
  );
  await until(isInVain, POLL_MS, FAREWELL_MS);
  await waitFor(() => plane.isRelieved);
  if (!plane.isRelieved && !isInVain()) warn('not all nodes report that they took over; this node stops nevertheless');
}

/**
 * Keeps a node that rests or has left running until its subscribers have moved, since they would miss messages
 * (client/channels/listener.ts). All workers must wait together: each passes on messages for the others.
 */
export async function awaitMoves(plane: ControlPlane, isOver: () => boolean, timeoutMs: number): Promise<void> {
  const doClientsMove = plane.self === undefined || plane.self.isResting === true;
  if (doClientsMove) await until(() => isOver() || !plane.hasOthers, POLL_MS, Math.min(timeoutMs, MOVE_MS_MAX));
}

/** Keeps a node that has left running for a moment, so that busy clients of its cluster port get MOVED. */
export async function awaitRedirects(plane: ControlPlane, signal: AbortSignal | undefined): Promise<void> {
  await until(() => plane.self !== undefined || !plane.hasOthers || signal?.aborted === true, POLL_MS, FAREWELL_MS);
}

/**
 * Runs a request of `henge prepare-stop` (cluster/control/stop-permit.ts).
 * @throws ConfigError if the command is for another node
 */
export async function runStopCommand(
  { stopPermit, alive, view }: ControlPlane,
  checks: { readonly writes: WriteCheck; readonly restart: RestartCheck },
  self: string,
  command: StopCommand,
): Promise<StopResponse> {
  if (command.node !== self) throw new ConfigError(`there is no node ${command.node}`);
  if (command.action === 'cancel') stopPermit.cancel();
  const why = command.checksFiles ? await checks.restart.obstacle(view.members.length > 1) : undefined;
  if (why !== undefined) {
    const reason = `its files would not serve after a restart (repair them, or give --ignore-files): ${why}`;
    return { verdict: { mayStop: false, code: 'bad-files', reason }, isStopping: stopPermit.isWanted };
  }
  const verdict = command.action === 'ask' ? stopPermit.ask(command.holdMs, checks.writes.recentFailure()) : undefined;
  return { verdict, isStopping: stopPermit.isWanted || alive.get(self)?.isResting === true };
}
