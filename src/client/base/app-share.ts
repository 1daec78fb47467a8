/** The app's share in a traced call: some calls run the app's code, whose time and errors are not the cache's. */

import { appNow } from './moment.js';

export interface AppShare {
  appSeconds?: number;
  isAppError?: boolean;
}

export function addAppTime(share: AppShare, ms: number): void {
  share.appSeconds = (share.appSeconds ?? 0) + ms / 1_000;
}

/** Waits for code of the app whose failure ends the call. */
export async function awaitApp<T>(share: AppShare, run: () => T): Promise<Awaited<T>> {
  const startedAt = appNow();
  try {
    return await run();
  } catch (error) {
    // A lock's callback that heeds its signal only passes the loss on.
    share.isAppError = (Object(error) as { code?: unknown }).code !== 'LOCK_LOST';
    throw error;
  } finally {
    addAppTime(share, appNow() - startedAt);
  }
}
