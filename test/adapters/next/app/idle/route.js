/** Responds when the background work of earlier requests is done. Next hands that work to this hook of platforms. */
const pending = new Set();

function waitUntil(promise) {
  const ended = promise.catch(() => {}).then(() => pending.delete(ended));
  pending.add(ended);
}

export async function POST() {
  globalThis[Symbol.for('@next/request-context')] = { get: () => ({ waitUntil }) };
  while (pending.size > 0) await Promise.all(pending);
  return new Response('idle');
}
