/** Vitest calls this before all tests: it compiles the programs that they run, and lets them find unpacked ones. */
import { compile } from '../../scripts/compile.mjs';
import { addUnpackedToPath } from '../../scripts/debian.mjs';

addUnpackedToPath();

export default () => compile('test/programs', 'dist-test');
