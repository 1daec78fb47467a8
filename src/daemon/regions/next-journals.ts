/**
 * Keeps the journals of Next.js apps true while the relay replays (docs/integrations/next.md, "Several regions").
 *
 * An app judges the pages of its build and its local copies by its journal. Without a row for a replayed tag it would
 * distrust them all, or, if an invalidation of its own ran at the same time, trust those that the tag has ended.
 */

import type { Henge } from '../../client/index.js';
import { JOURNAL_KEY, Journal } from '../../next-journal/journal.js';
import { ANY_TAG, ROOT_TAG } from '../../next-journal/tags.js';
import { type Journals, walkAll } from '../../regions/index.js';

const KEY_END = Buffer.from(`:${JOURNAL_KEY}`);

export const nextJournalsOf = (cache: Henge): Journals => ({
  async invalidate({ scope, tags, staleMs }, run) {
    const journal = new Journal(cache.behind(scope));
    // Every invalidation by an app has that tag, also before an app in this region has begun a journal.
    const isOfApp = tags.includes(ANY_TAG) || (await journal.exists());
    await (isOfApp ? journal.record(tags, staleMs, run) : run());
  },

  // An app takes an empty namespace for a cluster that has lost its data, and would put its copies back.
  async clear(prefixes, run) {
    const scopes = new Set<string>();
    for (const prefix of prefixes) {
      await walkAll(cache, prefix, async (keys) => {
        const journals = keys.filter((key) => key.subarray(-KEY_END.length).equals(KEY_END));
        for (const key of journals) scopes.add(key.toString().slice(0, -JOURNAL_KEY.length));
      });
    }
    const endAll = async (): Promise<void> => {
      for (const scope of scopes) await new Journal(cache.behind(scope)).invalidate([ROOT_TAG], 0, { local: true });
    };
    // The first row is for a relay that stops halfway: the next one may find no journal.
    await endAll();
    await run();
    await endAll();
  },
});
