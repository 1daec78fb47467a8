/**
 * Decides whether a save that may have run is repeated. While its response was missing, another request may have read
 * the session and saved it again, and a repeat would undo that.
 *
 * The data of another request wins even if the save never ran. Both requests then overlapped, and the frameworks keep
 * only one of two such saves anyway. A renewal changes only the cookie, so it never wins.
 */
import type { Version } from '../../index.js';
import { withoutCookie } from './cookies.js';

/** A record that was read, with its session. */
interface Found {
  readonly stored: { readonly version: Version };
  readonly data: object;
}

/** `replaced`: the session that the save's last request was to replace. `json`: the session that it saves. */
export function isSuperseded(found: Found | undefined, replaced: Found | undefined, json: string): boolean {
  if (found === undefined) return false;
  const data = withoutCookie(found.data);
  if (data === withoutCookie(JSON.parse(json))) return false;
  // A failover can bring an older record back.
  return (
    replaced === undefined || (found.stored.version > replaced.stored.version && data !== withoutCookie(replaced.data))
  );
}
