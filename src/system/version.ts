/** The version of Henge that runs here, and the commit that it was built from (scripts/commit.mjs). */
import { readFileSync } from 'node:fs';
import manifest from '../../package.json' with { type: 'json' };

export const VERSION: string = manifest.version;

/** Eight hex digits, with `-dirty` if the sources had changes; or `unknown`. */
export const COMMIT: string = readCommit();

function readCommit(): string {
  try {
    return readFileSync(new URL('../COMMIT', import.meta.url), 'utf8').trim() || 'unknown';
  } catch {
    // Sources that run without a build have no stamp.
    return 'unknown';
  }
}
