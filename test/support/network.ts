/**
 * A second host for tests: a network namespace, joined to this one by a pair of veth devices whose link can be cut.
 * Both ends have their addresses on loopback devices, so they keep them while the link is cut. Packets then vanish
 * silently, as in a real partition.
 *
 * All addresses are from 198.18.0.0/15, which is reserved for tests like this.
 */
import { spawnSync } from 'node:child_process';
import { obstacleToNetwork } from '../../rig/network/index.js';

const ip = (...words: readonly string[]): boolean => spawnSync('ip', words, { stdio: 'ignore' }).status === 0;

/** Runs `ip` with these arguments. */
export function must(...words: readonly string[]): void {
  const { status, stderr } = spawnSync('ip', words, { encoding: 'utf8' });
  if (status !== 0) throw new Error(`ip ${words.join(' ')}: ${stderr}`);
}

const obstacle = obstacleToNetwork();
export const mayPartition = obstacle === undefined;
if (!mayPartition) console.warn(`skipped: tests on several hosts, because ${obstacle}`);

export class TestNetwork implements Disposable {
  /** The name for `ip netns exec`. */
  readonly namespace = `henge-${process.pid}`;
  readonly nearAddress = `198.18.${process.pid % 256}.1`;
  readonly farAddress = `198.18.${process.pid % 256}.2`;
  readonly #nearDevice = `hn${process.pid}`;
  readonly #farDevice = `hf${process.pid}`;
  readonly #remove = (): void => {
    // Deleting the namespace deletes its devices too, but only later. The next network of this process uses the same
    // names.
    ip('link', 'del', this.#nearDevice);
    ip('netns', 'del', this.namespace);
    ip('address', 'del', `${this.nearAddress}/32`, 'dev', 'lo');
  };

  constructor() {
    process.once('exit', this.#remove);
    const [near, far] = [this.#nearDevice, this.#farDevice];
    must('netns', 'add', this.namespace);
    must('link', 'add', near, 'type', 'veth', 'peer', 'name', far, 'netns', this.namespace);
    must('address', 'add', `${this.nearAddress}/32`, 'dev', 'lo');
    must('link', 'set', near, 'up');
    must('route', 'add', `${this.farAddress}/32`, 'dev', near, 'src', this.nearAddress);
    must('-n', this.namespace, 'link', 'set', 'lo', 'up');
    must('-n', this.namespace, 'address', 'add', `${this.farAddress}/32`, 'dev', 'lo');
    this.mend();
  }

  /** Cuts the link at its far end. If the near end were down, packets would leave through another device. */
  cut(): void {
    must('-n', this.namespace, 'link', 'set', this.#farDevice, 'down');
  }

  /** Lets the far host send nothing from a port (`sport`) or to a port (`dport`). Returns a function that undoes it. */
  block(end: 'sport' | 'dport', address: string): () => void {
    const rule = ['ipproto', 'tcp', end, address.slice(address.lastIndexOf(':') + 1), 'blackhole'];
    must('-n', this.namespace, 'rule', 'add', ...rule);
    return () => must('-n', this.namespace, 'rule', 'del', ...rule);
  }

  mend(): void {
    const [device, source] = [this.#farDevice, this.farAddress];
    must('-n', this.namespace, 'link', 'set', device, 'up');
    must('-n', this.namespace, 'route', 'replace', `${this.nearAddress}/32`, 'dev', device, 'src', source);
  }

  [Symbol.dispose](): void {
    this.#remove();
    process.off('exit', this.#remove);
  }
}
