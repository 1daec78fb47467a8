/** Tests of two builds that run side by side, as in a rolling deployment. They are copies of one built app. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { type App, Instance } from './next.js';

interface Deployment {
  readonly app: App;
  readonly variables: () => NodeJS.ProcessEnv;
  /** Waits until the instances serve the same load, later than `after`. */
  readonly cached: (path: string, after: number, instances: Instance[]) => Promise<number>;
  /** A path that nobody has asked for. */
  readonly fresh: (kind: string) => { readonly path: string };
}

export function describeRollingDeployment({ app, variables, cached, fresh }: Deployment): void {
  describe('in two releases with one build id', () => {
    let releases: Instance[];

    beforeAll(async () => {
      const start = async (name: string) => {
        const copy = await app.copy(name);
        await copy.edit('.next/BUILD_ID', () => 'shop');
        await copy.edit('.next/server/pages/built/early5.html', (html) => html.replace('<p>', `<p>${name} `));
        return Instance.start(copy, { ...variables(), HENGE_NAMESPACE: 'releases' });
      };
      releases = await Promise.all(['first', 'second'].map(start));
    }, 120_000);

    afterAll(() => Promise.all(releases.map((instance) => instance[Symbol.asyncDispose]())));

    it('keeps their pages apart, and shares fetches', async () => {
      const [first, second] = releases as [Instance, Instance];
      expect(await first.text('/built/early5')).toContain('<p>first');
      expect(await second.text('/built/early5')).toContain('<p>second');
      const { path } = fresh('/classic');
      const load = await cached(path, 0, [first]);
      await cached(path, load, [second]);
      expect(await first.load(path)).toBe(load);
      await cached(fresh('/data/fetch').path, 0, releases);
    });

    it.each(['/classic/renewed', '/built/early6', '/isr/renewed'])(
      'renews %s in both by res.revalidate',
      async (path) => {
        const [first, second] = releases as [Instance, Instance];
        for (const instance of releases) await cached(path, -1, [instance]);
        await first.text(`/api/revalidate?path=${path}`);
        const renewed = await first.load(path);
        expect(await second.load(path)).toBeGreaterThan(renewed);
        expect(await first.load(path)).toBe(renewed);
      },
    );

    it('publishes in both a page that the build did not find', async () => {
      const [first, second] = releases as [Instance, Instance];
      expect((await fetch(`${second.url}/built/unpublished`)).status).toBe(404);
      await first.text('/api/revalidate?path=/built/unpublished');
      expect(await second.load('/built/unpublished')).toBeGreaterThan(0);
    });
  });
}
