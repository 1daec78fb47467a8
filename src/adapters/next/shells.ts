/**
 * The empty fallback shells of a build. A page that awaits its params outside Suspense has one. Next accepts such a
 * shell in a build, but fails the request if it must render it again, so a read of one must never miss.
 */
import { readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { pathOf } from './build.js';
import type { ResponseEntry } from './contract.js';

/** Undefined: the build has no empty shell for the key. */
export function emptyShellOf(serverDistDir: string, cacheKey: string): ResponseEntry['value'] | undefined {
  const path = join(serverDistDir, 'app', pathOf(cacheKey));
  try {
    if (statSync(`${path}.html`).size > 0) return undefined;
    const { status, headers, postponed, routeCache } = JSON.parse(readFileSync(`${path}.meta`, 'utf8'));
    if (routeCache?.key !== cacheKey) return undefined;
    // The state is `LENGTH:STATE`, and then data that the build cached. That may have been invalidated, so it goes.
    const end = postponed.indexOf(':') + 1 + Number.parseInt(postponed, 10);
    const withoutData = `${postponed.slice(0, end)}null`;
    const shell = { kind: 'APP_PAGE', html: '', status, headers, postponed: withoutData, segmentData: new Map() };
    return shell;
  } catch {
    return undefined;
  }
}
