/** Vitest calls this before all tests: it compiles the code that they run, and lets them find unpacked programs. */
import { compile } from '../../scripts/compile.mjs';
import { addUnpackedToPath } from '../../scripts/debian.mjs';

addUnpackedToPath();

export default () => compile(['src', 'test/programs'], 'dist-test');
