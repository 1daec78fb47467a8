/** Runs a part within the time limit of the whole run. */
import { type CompareContext, type Part, type PartResult, within } from './part.js';

/**
 * Rejects at `limitMs`, by `performance.now()`, and stops the part's servers. The part itself ends at its next step:
 * either that fails without the servers, or its report of progress throws.
 */
export async function runLimited(part: Part, context: CompareContext, limitMs: number): Promise<PartResult> {
  const beganMs = performance.now();
  const overdue = new Error('the run reached its time limit');
  if (beganMs >= limitMs) throw overdue;
  let isOverdue = false;
  let timer: NodeJS.Timeout | undefined;
  const limit = new Promise<never>((_, reject) => {
    timer = setTimeout(() => {
      isOverdue = true;
      reject(overdue);
    }, limitMs - beganMs);
  });
  const progress: CompareContext['progress'] = (label, share) => {
    if (isOverdue) throw overdue;
    context.progress(label, share ?? Math.min(1, (performance.now() - beganMs) / (context.untilMs - beganMs)));
  };
  try {
    return await within({ ...context, progress }, (scope) => Promise.race([part.run(scope), limit]));
  } finally {
    clearTimeout(timer);
  }
}
