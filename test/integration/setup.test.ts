import { spawnSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { expect, it } from 'vitest';

const BUILD = fileURLToPath(new URL('../../scripts/build.mjs', import.meta.url));

it.for(['no-such-compiler', '/dev/null'])(
  '%s as the compiler is reported with the command that installs one',
  (CXX) => {
    const env = { ...process.env, CXX };
    const { status, stdout, stderr } = spawnSync(process.execPath, [BUILD], { env, encoding: 'utf8' });
    expect({ status, stdout, stderr }).toEqual({
      status: 1,
      stdout: '',
      stderr: `The native store needs a C++ compiler, and ${CXX} was not found; on Debian: apt-get install g++ make\n`,
    });
  },
);
