/** Gets JSON from the page's node. */

/** The node may wait seconds for a slow member, and may be slow itself. */
const RESPONSE_MS_MAX = 10_000;

/** @throws Error with the node's message, if it has sent one */
export async function ask(path) {
  const response = await fetch(path, { signal: AbortSignal.timeout(RESPONSE_MS_MAX) });
  if (response.ok) return response.json();
  // A proxy's error is no JSON.
  const { error } = await response.json().catch(() => ({}));
  throw new Error(error ?? `status ${response.status}`);
}
