/** The parts of the primary process that links between regions need. */
import type { Henge } from '../../client/index.js';
import type { ControlPlane, LagLimit, Registry } from '../../cluster/index.js';
import type { Secrets } from '../auth/secret.js';
import type { Config } from '../config/config.js';
import type { Logger } from '../log/log.js';

export interface RegionsParts {
  readonly config: Config;
  readonly plane: ControlPlane;
  readonly registry: Registry;
  readonly log: Logger;
  readonly secrets: Secrets;
  /** Undefined until the node serves. */
  readonly client: () => Promise<Henge> | undefined;
  readonly limitLag: (limits: readonly LagLimit[]) => void;
  /** The oldest version of the record that a worker of this node uses. */
  readonly workersCounter: () => number;
}
