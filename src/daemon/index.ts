/** The daemon's public face: what the command line may use. */
export { Certificates } from './auth/certificates.js';
export { readUsers, USER_ROLES, type User, type Users, userWith, writeUsers } from './auth/users.js';
export { type Config, ConfigError, describeConfig, flagOf, loadConfig, OPTIONS } from './config/config.js';
export { memoryRoom } from './config/machine.js';
export { DevCluster, type DevClusterOptions, type DevNode } from './dev-cluster.js';
export { runNode } from './primary/run.js';
export { NoGatewayError } from './registry/etcd-gateway.js';
export { openRegistry } from './registry/index.js';
export { parseRegistryLocation } from './registry/location.js';
export { silentLog } from './telemetry/log.js';
