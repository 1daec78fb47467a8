/** Whether tests can start a real etcd. */
import { isInstalled } from '../../rig/process.js';

export const isEtcdInstalled = isInstalled('etcd');
if (!isEtcdInstalled && process.env.CI === 'true') throw new Error('CI needs etcd: apt-get install etcd-server');
if (!isEtcdInstalled) console.warn('skipped: registries in etcd, which is not installed (etcd-server)');

/** 19 digits, as in clusters of GKE. A number cannot tell it from its neighbours. */
export const LONG_REVISION = 1_790_000_000_000_000_001n;
