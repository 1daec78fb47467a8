/** Limits the CPU time of processes as a container's limit does: by a control group below this process's own. */
import { accessSync, constants, existsSync, mkdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

const ROOT = '/sys/fs/cgroup';
/** The default of Docker and Kubernetes. */
const PERIOD_US = 100_000;

let made = 0;

/** The folder of this process's group, in the hierarchy that has the CPU controller. */
function ownGroup(): { readonly path: string; readonly isV1: boolean } {
  const groups = readFileSync('/proc/self/cgroup', 'utf8');
  const v1 = /^\d+:(?:[^:]*,)?cpu(?:,[^:]*)?:(.*)$/m.exec(groups)?.[1];
  if (v1 !== undefined) return { path: join(ROOT, 'cpu', v1), isV1: true };
  return { path: join(ROOT, /^0::(.*)$/m.exec(groups)?.[1] ?? ''), isV1: false };
}

/** Undefined if `limitCpu` can work here. */
export function obstacleToQuotas(): string | undefined {
  const { path, isV1 } = ownGroup();
  try {
    accessSync(path, constants.W_OK);
    const hasQuotas = isV1
      ? existsSync(join(path, 'cpu.cfs_quota_us'))
      : /\bcpu\b/.test(readFileSync(join(path, 'cgroup.subtree_control'), 'utf8'));
    return hasQuotas ? undefined : `the control group ${path} cannot limit the CPU time of groups below it`;
  } catch {
    return `it needs the right to make control groups in ${path}`;
  }
}

/** The processes share so many cores until disposal. None of their threads may be a real-time thread. */
export function limitCpu(pids: readonly number[], cores: number): Disposable {
  const { path, isV1 } = ownGroup();
  const group = join(path, `henge-${process.pid}-${++made}`);
  const quotaUs = Math.round(cores * PERIOD_US);
  const end = (): void => {
    for (const pid of readFileSync(join(group, 'cgroup.procs'), 'utf8').split('\n').filter(Boolean)) {
      writeFileSync(join(path, 'cgroup.procs'), pid);
    }
    rmdirSync(group);
  };
  mkdirSync(group);
  try {
    if (isV1) writeFileSync(join(group, 'cpu.cfs_quota_us'), String(quotaUs));
    else writeFileSync(join(group, 'cpu.max'), `${quotaUs} ${PERIOD_US}`);
    for (const pid of pids) writeFileSync(join(group, 'cgroup.procs'), String(pid));
  } catch (error) {
    end();
    throw error;
  }
  return { [Symbol.dispose]: end };
}
