/** The native part compiles on systems with old kernel headers, such as Debian 11 (5.10) and Ubuntu 22.04 (5.15). */
// @module-tag slow
import { spawnSync } from 'node:child_process';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));
const TRIPLE = `${process.arch === 'arm64' ? 'aarch64' : 'x86_64'}-conda-linux-gnu`;
const HEADERS = join(ROOT, 'node_modules/.cache/kernel-headers', TRIPLE, 'sysroot/usr/include');
const USES_KERNEL = /#include (<linux\/|<asm|<sys\/syscall\.h>|"uring)/;

test('the files that use kernel headers compile with those of Linux 4.18', { timeout: 180_000 }, ({ skip }) => {
  skip(!existsSync(HEADERS), 'old kernel headers, which npm run test:release installs with micromamba only');
  expect(readFileSync(join(HEADERS, 'linux/version.h'), 'utf8')).toContain(`LINUX_VERSION_CODE ${0x041200}`);
  const files = readdirSync(join(ROOT, 'native'), { recursive: true, encoding: 'utf8' })
    .filter((path) => /^(?!build|test).*\.(cc|h)$/.test(path))
    .map((path) => join(ROOT, 'native', path))
    .filter((path) => USES_KERNEL.test(readFileSync(path, 'utf8')));
  expect(files).toContain(join(ROOT, 'native/server/io/uring.cc'));

  const includes = [HEADERS, join(ROOT, 'node_modules/node-api-headers/include')].map((path) => `-isystem${path}`);
  const words = ['-std=c++17', '-fsyntax-only', '-w', '-H', ...includes, '-x', 'c++', ...files];
  const { status, stderr } = spawnSync(process.env.CXX ?? 'g++', words, { encoding: 'utf8', maxBuffer: 2 ** 26 });
  const lines = stderr.split('\n');
  expect(lines.filter((line) => line.includes('error:'))).toEqual([]);
  // -H lists the headers. The compiler takes from this system those that the old kernel lacks.
  expect(lines.filter((line) => /^\.+ \/usr\/include\/linux\//.test(line))).toEqual([]);
  expect(status).toBe(0);
});
