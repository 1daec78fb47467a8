import { spawnSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { expect, it } from 'vitest';
import { ROOT } from '../../rig/paths.js';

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

it('a user without a home folder is told what to set', ({ skip }) => {
  skip(process.getuid?.() !== 0, 'only root can take a uid that has no home folder');
  // The modules are loaded first, since that user may not be able to read the clone.
  const script = `const { loadConfig } = await import('./dist-test/src/daemon/index.js');
    process.setuid(54321);
    loadConfig({ flags: {}, environment: {} });`;
  const options = { cwd: ROOT, env: {}, encoding: 'utf8' } as const;
  const { stderr } = spawnSync(process.execPath, ['--input-type=module', '--eval', script], options);
  expect(stderr).toContain('ConfigError: This user has no home folder; set HOME, or HENGE_REGISTRY');
});
