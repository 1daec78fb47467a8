/** A client that outlives a hot reload meets new copies of its registered classes. */
import { expect, test, vi } from 'vitest';
import { fakeHenge } from '../../../src/client/testing/index.js';

const evaluate = () =>
  class Money {
    constructor(readonly cents: number) {}
    toJSON(): number {
      return this.cents;
    }
  };
const WARNING = { code: 'HENGE_CLASS_RELOADED' };

test('registerClasses stores instances of all copies, and reads them as the newest, also near', async () => {
  using warn = vi.spyOn(process, 'emitWarning');
  await using cache = fakeHenge({ near: true });
  const shop = cache.namespace('shop');
  const [Old, New] = [evaluate(), evaluate()];
  cache.registerClasses({ Money: Old });
  await shop.set('before', new Old(1));
  expect(await shop.get('before')).toBeInstanceOf(Old);

  cache.registerClasses({ Money: New });
  await shop.setMany({ old: new Old(2), new: new New(3) });
  for (const money of await shop.getMany(['before', 'old', 'new'])) expect(money).toBeInstanceOf(New);
  expect(warn).not.toHaveBeenCalled();
});

test('an unchanged copy that nobody registered stays an instance, with one warning', async () => {
  using warn = vi.spyOn(process, 'emitWarning').mockReturnValue();
  await using cache = fakeHenge({ classes: { Money: evaluate() } });
  for (const Money of [evaluate(), evaluate()]) {
    await cache.set('k', new Money(1));
    expect(await cache.get('k')).toBeInstanceOf(Money);
  }
  expect(warn).toHaveBeenCalledExactlyOnceWith(expect.stringContaining('registerClasses'), WARNING);
});

test('another class of the same name is not taken for the registered one, and causes a warning', async () => {
  using warn = vi.spyOn(process, 'emitWarning').mockReturnValue();
  await using cache = fakeHenge({ classes: { Money: evaluate() } });
  class Money {
    euros = 1;
  }
  await cache.set('k', new Money());
  expect(await cache.get('k')).toStrictEqual({ euros: 1 });
  expect(warn).toHaveBeenCalledExactlyOnceWith(expect.stringContaining('plain data'), WARNING);
});
