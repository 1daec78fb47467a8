/**
 * Refuses parameters that are meant to narrow a change, and that its route would ignore. Other unknown parameters pass,
 * because releases have accepted them.
 */
import type { HttpCall } from './gate.js';
import { HttpError } from './respond.js';

const NARROWING = {
  key: /^(if.*|etag|cas|nx|xx|namespace|prefix|match|pattern|fields?|dry.?run)$/i,
  cluster: /^(if.*|members?|nodes?|zones?|slots?|only|plan|preview|dry.?run)$/i,
};

/** @throws HttpError */
export function refuseNarrowing(query: HttpCall['query'], changed: keyof typeof NARROWING): void {
  for (const [name, value] of query) {
    if (!NARROWING[changed].test(name) || value === 'false') continue;
    const remedy =
      changed === 'key' ? '. Put the whole key in the path, and conditions in If-Match or If-None-Match' : '';
    throw new HttpError(400, `the parameter '${name}' is not offered here; nothing was changed${remedy}`);
  }
}
