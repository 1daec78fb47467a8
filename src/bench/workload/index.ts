/** Workloads for `henge bench` and `npm run bench`: a preset or a user's file, and the operations made from it. */
import { existsSync, statSync } from 'node:fs';
import { resolve } from 'node:path';
import { suggestionFor } from '../../formats/spelling.js';
import { parseWorkload } from './description.js';
import { readWhole } from './input.js';
import { isPreset, PRESETS, presetText } from './presets.js';
import { type Workload, WorkloadError } from './workload.js';

export { planOf } from './plan.js';
export { PRESETS, type Preset, presetText } from './presets.js';
export { seededRandom } from './seeded-random.js';
export { type Operation, type OperationKind, type Plan, type Workload, WorkloadError } from './workload.js';

/** A larger file is a trace or samples, given by mistake. */
const FILE_BYTES_MAX = 2 ** 20;

/** A preset's name wins over a file of that name, which `./NAME` reaches. @throws WorkloadError */
export async function loadWorkload(presetOrPath: string): Promise<Workload> {
  if (isPreset(presetOrPath)) return parseWorkload(presetOrPath, presetText(presetOrPath));
  if (!existsSync(presetOrPath) || statSync(presetOrPath).isDirectory()) {
    const hint = suggestionFor(presetOrPath, PRESETS) || `; the presets are ${PRESETS.join(', ')}`;
    throw new WorkloadError(presetOrPath, undefined, `there is no such file or preset${hint}`);
  }
  const path = resolve(presetOrPath);
  return parseWorkload(path, readWhole(path, FILE_BYTES_MAX));
}
