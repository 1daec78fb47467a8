/** A folder whose disk can hang, as a network disk does that lost its server: whoever uses it then waits. */
import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, statSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { isInstalled } from '../../rig/process.js';

/** Whether Debian's package `bindfs` is installed, and works here. */
export const hasHangingDisk = existsSync('/dev/fuse') && process.getuid?.() === 0 && isInstalled('bindfs');
if (!hasHangingDisk) console.warn('skipped: a disk that hangs, which needs root, /dev/fuse and bindfs');

export class HangingDisk implements Disposable {
  private constructor(
    readonly path: string,
    private readonly server: ChildProcess,
  ) {}

  static async mount(folder: string, ...options: string[]): Promise<HangingDisk> {
    const path = `${folder}/disk`;
    for (const each of [path, `${path}.content`]) mkdirSync(each);
    const words = ['-f', ...options, `${path}.content`, path];
    const disk = new HangingDisk(path, spawn('bindfs', words, { stdio: 'ignore' }));
    while (statSync(path).dev === statSync(folder).dev) await sleep(10);
    return disk;
  }

  hang(): void {
    this.server.kill('SIGSTOP');
  }

  goOn(): void {
    this.server.kill('SIGCONT');
  }

  [Symbol.dispose](): void {
    this.goOn();
    spawnSync('umount', ['--lazy', this.path]);
  }
}
