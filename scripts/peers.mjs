/** `node scripts/peers.mjs NAME [VERSION]` installs a peer of the benchmarks below node_modules/, as far as it can. */
import { unpack } from './debian.mjs';
import { installFromConda, isOnPath, TEST_PACKAGES } from './setup.mjs';

const [name, version] = process.argv.slice(2);
const command = name === 'memcached' ? name : `${name}-server`;

if (version !== undefined) installFromConda(name, `bin/${command}`, [`${command}>=${version}`]);

// Debian's is older, but better than none. Nothing is installed into the system.
const debian = TEST_PACKAGES.filter((one) => one.command === command);
const isByConda = version !== undefined && isOnPath('micromamba');
if (debian.length > 0 && !isByConda && !isOnPath(command) && isOnPath('apt-get')) {
  console.log(`unpacking Debian's ${command} into node_modules/.cache/debian ...`);
  unpack(debian);
}
