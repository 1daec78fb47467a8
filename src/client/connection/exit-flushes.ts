/** Writes what clients hold in waves and windows, if the app calls `process.exit` without awaiting its calls. */

const flushes = new Set<() => void>();
let isListening = false;

function flushAll(): void {
  for (const flush of flushes) flush();
}

export function flushAtExit(flush: () => void): void {
  if (!isListening) process.on('exit', flushAll);
  isListening = true;
  flushes.add(flush);
}

export function cancelFlushAtExit(flush: () => void): void {
  if (flushes.size > 0) flushes.delete(flush);
}
