/** Whether this system offers io_uring. The kernel is asked, not the engine, whose defects must not skip tests. */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

const PROBE = fileURLToPath(new URL('../../native/test/support/uring_probe.h', import.meta.url));
const MAIN = '#include <stdio.h>\nint main() { if (!hasUring()) fputs(NO_URING, stdout); }';

let reason: string | undefined;

/** Skips a test that needs io_uring where the node would use epoll instead. */
export function skipWithout(io: string, { skip }: { skip(condition: boolean, reason: string): void }): void {
  if (io !== 'io_uring') return;
  reason ??= askKernel();
  skip(reason !== '', reason);
}

function askKernel(): string {
  const folder = mkdtempSync(join(tmpdir(), 'henge-uring-'));
  try {
    const program = join(folder, 'probe');
    const words = ['-std=c++17', '-include', PROBE, '-x', 'c++', '-', '-o', program];
    execFileSync(process.env.CXX ?? 'g++', words, { input: MAIN });
    return execFileSync(program, { encoding: 'utf8' });
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}
