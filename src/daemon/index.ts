/** The daemon's public face: what the command line may use. */
export { Certificates } from './auth/certificates.js';
export { REGION_ROLE, USER_ROLES } from './auth/roles.js';
export { freshSecret, type Secrets, secretsIn, secretsInFile, secretsText } from './auth/secret.js';
export { readUsers, type User, type Users, userWith, writeUsers } from './auth/users.js';
export { type Config, ConfigError, describeConfig, flagOf, loadConfig, OPTIONS } from './config/config.js';
export { memoryRoom } from './config/machine.js';
export { DevCluster, type DevClusterOptions, type DevNode } from './dev-cluster.js';
export { DraftRecords, type Records } from './migrations/draft.js';
export { type MovedCluster, moveCluster } from './migrations/move.js';
export { admitSecrets, isSecretOf } from './primary/cluster-secret.js';
export { changeRecord, counterAfter } from './primary/membership.js';
export { runNode } from './primary/run.js';
export type { EtcdCertificates } from './registry/etcd-gateway.js';
export { NoGatewayError } from './registry/etcd-gateway.js';
export { openRegistry } from './registry/index.js';
export { parseRegistryLocation } from './registry/location.js';
export { silentLog } from './telemetry/log.js';
