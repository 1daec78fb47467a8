/**
 * The reason of a failure, in words. Node tries every address of a name, and reports their failures as an
 * AggregateError that has no message of its own. Lookups and other runtimes may give only a code.
 */

/** Errors nest one or two levels deep. The limit ends a cycle of causes. */
const DEPTH_MAX = 4;

/** Never empty. */
export function reasonOf(error: unknown, depth = 0): string {
  if (typeof error !== 'object' || error === null) return String(error ?? '') || 'no reason was given';
  const { message, code, name, errors, cause } = error as NodeJS.ErrnoException & { errors?: unknown };
  const inner = Array.isArray(errors) ? errors : message || code || cause === undefined ? [] : [cause];
  const reasons = new Set(depth < DEPTH_MAX ? inner.map((one) => reasonOf(one, depth + 1)) : []);
  const text = [message?.trim(), [...reasons].join(', ')].filter(Boolean).join(': ');
  return text || reasonOf(code || name);
}

/** Like reasonOf, but of the cause of UNREACHABLE: it names the address, whether or not the call has waited. */
export function rootReasonOf(error: unknown): string {
  const { code, cause } = Object(error) as NodeJS.ErrnoException;
  return code === 'UNREACHABLE' && cause !== undefined ? rootReasonOf(cause) : reasonOf(error);
}

/** A wrong password, certificate or kind of port; a user without the right; an option that the nodes lack. */
export function isDueToSettings(error: unknown): boolean {
  const { code, cause } = Object(error) as { code?: unknown; cause?: { code?: unknown } };
  // A node that refuses the handshake counts as unreachable, with the refusal as the cause.
  return code === 'PROTOCOL' || code === 'REFUSED' || code === 'UNSUPPORTED' || cause?.code === 'PROTOCOL';
}
