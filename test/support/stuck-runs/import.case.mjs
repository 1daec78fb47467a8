/** Never finishes loading. */
import { useUpLimit } from './faults.mjs';

useUpLimit();
await new Promise(() => {});
