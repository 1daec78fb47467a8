/**
 * The pages whose last render failed in this process. Next then stores the old page as a new one with a short lifetime,
 * which postpones the next try. In the cluster that could bring an invalidated page back, so only the process notes it.
 */
import { LinkedMap } from '../../client/base/linked-map.js';
import type { ResponseEntry } from './contract.js';

/** Beyond this many pages, the oldest is tried again at its next visit. */
const PAGES_MAX = 10_000;

type Timing = Omit<ResponseEntry, 'value'>;

export class Retries {
  readonly #pages = new LinkedMap<string, { readonly storedAt: number; readonly timing: Timing }>();

  postpone(key: string, stored: ResponseEntry, { lastModified, cacheControl }: Timing): void {
    this.#pages.set(key, { storedAt: stored.lastModified, timing: { lastModified, cacheControl } });
    this.#pages.trim({ sizeMax: PAGES_MAX });
  }

  /** The page as Next stored it after the failure. Undefined: there was none, or the page was replaced since. */
  postponed(key: string, stored: ResponseEntry): ResponseEntry | undefined {
    const page = this.#pages.get(key);
    return page?.storedAt === stored.lastModified ? { ...stored, ...page.timing } : undefined;
  }
}
