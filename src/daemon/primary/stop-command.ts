/** Runs the requests of `henge prepare-stop` on the node that is to stop (cluster/control/stop-turn.ts). */
import type { ControlPlane, StopAnswer, StopCommand } from '../../cluster/index.js';
import { ConfigError } from '../config/config.js';

/** @throws ConfigError if the command is for another node */
export function runStopCommand({ stopTurn, alive }: ControlPlane, self: string, command: StopCommand): StopAnswer {
  if (command.node !== self) throw new ConfigError(`there is no node ${command.node}`);
  if (command.action === 'cancel') stopTurn.cancel();
  const verdict = command.action === 'ask' ? stopTurn.ask(command.holdMs) : undefined;
  return { verdict, isStopping: stopTurn.isWanted || alive.get(self)?.isResting === true };
}
