/** Tests of one built app that runs in two regions. */
import { beforeAll, describe, expect, it } from 'vitest';
import { FaultProxy, urlThrough } from '../../rig/network/index.js';
import { type App, Instance } from './next.js';
import { TestRegion } from './regions.js';

interface Stage {
  readonly app: App;
  readonly originUrl: () => string;
  /** Waits until the instances serve the same load, later than `after`. */
  readonly cached: (path: string, after: number, instances: Instance[]) => Promise<number>;
  /** A path that nobody has asked for. Its last part is its tag. */
  readonly fresh: (kind: string) => { readonly name: string; readonly path: string };
}

export function describeRegions({ app, originUrl, cached, fresh }: Stage): void {
  describe('in two regions', () => {
    let [eu, us] = [] as unknown as [TestRegion, TestRegion];
    let [paris, boston] = [] as unknown as [Instance, Instance];
    let proxy: FaultProxy;

    /** The load that each region serves from its cache. */
    const warm = async (path: string, after = -1) =>
      [await cached(path, after, [paris]), await cached(path, after, [boston])] as const;
    const settle = () => us.catchUp(eu, 'next:').then(() => eu.catchUp(us, 'next:'));

    beforeAll(async () => {
      [eu, us] = await Promise.all([TestRegion.start('e', '--workers=1'), TestRegion.start('u')]);
      proxy = await FaultProxy.open(eu.cluster.node('e').address);
      await Promise.all([
        eu.follow('us', us.url, '--prefix=next:'),
        us.follow('eu', urlThrough(proxy), '--prefix=next:'),
      ]);
      const start = ({ url }: TestRegion) => Instance.start(app, { ORIGIN: originUrl(), HENGE_URL: url });
      [paris, boston] = await Promise.all([start(eu), start(us)]);
      return async () => {
        proxy[Symbol.dispose]();
        await Promise.all([paris, boston, eu, us].map((part) => part[Symbol.asyncDispose]()));
      };
    }, 120_000);

    it.each(['/isr', '/data/fetch', '/data/cached'])('shows a revalidation of %s in the other', async (kind) => {
      const { name, path } = fresh(kind);
      for (const what of [{ tag: name }, { tag: name, profile: 'max' }, { path }]) {
        const last = Math.max(...(await warm(path)));
        await paris.invalidate(what);
        await warm(path, last);
      }
    });

    it('shows res.revalidate in the other, and keeps the new page', async () => {
      const { path } = fresh('/classic');
      await warm(path);
      await paris.text(`/api/revalidate?path=${path}`);
      const renewed = await paris.load(path);
      await cached(path, renewed, [boston]);
      await settle();
      expect(await paris.load(path)).toBe(renewed);
    });

    it('keeps untouched pages in both, also those of the build', async () => {
      const [{ path }, ended] = [fresh('/isr'), fresh('/isr')];
      const before = await warm(path);
      const last = Math.max(...(await warm(ended.path)));
      await boston.invalidate({ tag: ended.name });
      await warm(ended.path, last);
      await settle();
      expect([await paris.load(path), await boston.load(path)]).toEqual(before);
      expect(await warm('/page/early0')).toEqual([0, 0]);
    });

    it('delivers a revalidation after a cut, also for a page of the build', async () => {
      const { name, path } = fresh('/isr');
      const [, old] = await warm(path);
      proxy.cut();
      for (const tag of [name, 'early1']) await paris.invalidate({ tag });
      const renewed = await cached(path, old, [paris]);
      expect(await boston.load(path)).toBe(old);
      proxy.mend();
      await cached(path, renewed, [boston]);
      await settle();
      expect(await boston.load('/page/early1')).toBeGreaterThan(0);
      expect((await us.status()).follows).toMatchObject([{ gaps: 0 }]);
    });
  });
}
