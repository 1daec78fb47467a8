/** Temporary folders of servers. A suite may start another server between the clean-up of a Ctrl-C and the exit. */
import { mkdtempSync, rmSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

const left = new Set<string>();
const FORCED = { recursive: true, force: true, maxRetries: 5 };

process.once('exit', () => {
  for (const folder of left) {
    try {
      rmSync(folder, FORCED);
    } catch (error) {
      // The listeners that kill the servers must still run.
      console.error(`# ${folder} could not be removed: ${error}`);
    }
  }
});

/** Makes a folder that is removed by `defer`, or at the exit at the latest. */
export function temporaryFolder(prefix: string, defer: (cleanUp: () => Promise<void>) => void): string {
  const folder = mkdtempSync(prefix);
  left.add(folder);
  defer(async () => {
    await rm(folder, FORCED);
    left.delete(folder);
  });
  return folder;
}

export interface Scratch extends Disposable {
  readonly path: string;
}

/** Makes a folder that is removed at the end of the scope, or at the exit at the latest: `using folder = scratch()`. */
export function scratch(parent = tmpdir()): Scratch {
  const path = mkdtempSync(join(parent, 'henge-rig-'));
  left.add(path);
  const remove = (): void => {
    rmSync(path, FORCED);
    left.delete(path);
  };
  return { path, [Symbol.dispose]: remove };
}
