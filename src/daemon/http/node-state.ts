/** What the HTTP face may know of the node it belongs to. */
import type { Henge } from '../../client/index.js';
import type {
  ChangeWarning,
  CommandResponse,
  OperatorCommand,
  RebalanceStatus,
  TopologyView,
} from '../../cluster/index.js';
import type { RegionsStatus } from '../../status/regions.js';
import type { MemberChange } from '../../status/shrinking.js';
import type { Asker } from '../ipc/messages.js';

export interface NodeState {
  readonly name: string;
  /** A client of the cluster. Undefined while the data port is not served yet. @throws HengeError UNREACHABLE */
  client(): Promise<Henge> | undefined;
  readonly topology: TopologyView;
  readonly rebalance: RebalanceStatus;
  readonly regions: RegionsStatus;
  metrics(): Promise<{ readonly contentType: string; text(within: readonly string[]): Promise<string> }>;
  /** Does an operator's command. @throws ConfigError when it cannot be done */
  operate(command: OperatorCommand, by: Asker): Promise<CommandResponse>;
  /** Finds and logs the warnings for a change that is about to begin. */
  warnOf(change: MemberChange): Promise<readonly ChangeWarning[]>;
}
