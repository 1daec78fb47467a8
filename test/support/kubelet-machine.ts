/** A Kubernetes of one machine with a real kubelet (kubelet-machine.sh), which has the image `henge`. */
import { generateKeyPairSync } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { scratch } from '../../rig/folders.js';
import { type Keeper, startKeeper } from '../../rig/network/keeper.js';
import { ROOT } from '../../rig/paths.js';
import { DEBIAN, derive, podman } from './engine-image.js';
import { Terminal } from './terminal.js';

const PROGRAMS = join(ROOT, 'node_modules/.cache/kubernetes/bin');
const SCRIPT = join(ROOT, 'test/support/kubelet-machine.sh');
/** containerd's full name for `henge`. */
const IMAGE = 'docker.io/library/henge:latest';

export const KUBELET_PROGRAMS = [join(PROGRAMS, 'kubelet'), 'etcd', 'containerd', 'ctr', '/usr/lib/cni/bridge'];

export class KubeletMachine implements AsyncDisposable {
  private constructor(
    readonly terminal: Terminal,
    private readonly keeper: Keeper,
    private readonly folder: Disposable,
  ) {}

  /** The image must have been built. */
  static async start(): Promise<KubeletMachine> {
    const folder = scratch();
    await derive('localhost/pause', [`FROM ${DEBIAN}`, 'USER 65535', 'ENTRYPOINT ["sleep", "infinity"]']);
    await podman('tag', 'localhost/henge', IMAGE);
    await podman('save', '--multi-image-archive', `--output=${folder.path}/images.tar`, IMAGE, 'localhost/pause');
    await podman('untag', IMAGE, IMAGE);
    const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2_048 });
    writeFileSync(join(folder.path, 'accounts.key'), privateKey.export({ type: 'pkcs1', format: 'pem' }));
    const PATH = `${PROGRAMS}:${process.env.PATH}`;
    const keeper = await startKeeper('env', `--chdir=${folder.path}`, `PATH=${PATH}`, 'unshare', '--net', 'sh', SCRIPT);
    const variables = { PATH, KUBECONFIG: join(folder.path, 'kubeconfig') };
    const terminal = new Terminal(['nsenter', `--target=${keeper.pid}`, '--net'], folder.path, variables);
    return new KubeletMachine(terminal, keeper, folder);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.keeper.release();
    this.folder[Symbol.dispose]();
  }
}
