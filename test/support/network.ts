/** Whether tests can use the rig's networks here. */
import { obstacleToNetwork } from '../../rig/network/index.js';

const obstacle = obstacleToNetwork();
export const mayPartition = obstacle === undefined;
if (!mayPartition) console.warn(`skipped: tests on several hosts, because ${obstacle}`);
