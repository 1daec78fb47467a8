import { expect, it, vi } from 'vitest';
import { HengeError } from '../../../src/client/base/errors.js';

it('a HengeError is one for every copy of the module, as a hot reload makes them', async () => {
  vi.resetModules();
  const { HengeError: Reloaded } = await import('../../../src/client/base/errors.js');
  expect(Reloaded).not.toBe(HengeError);
  expect(new HengeError('DEADLINE', 'too late') instanceof Reloaded).toBe(true);
  expect(new Reloaded('DEADLINE', 'too late') instanceof HengeError).toBe(true);
  // What a cache returns for a stored HengeError has its name, and nothing else of it.
  expect(Object.assign(new Error('stored'), { name: 'HengeError' }) instanceof HengeError).toBe(false);
});

it("an app's own subclass of HengeError stands for its own errors only", () => {
  class QuotaError extends HengeError {}
  expect(new QuotaError('BUSY', 'no more today')).toBeInstanceOf(HengeError);
  expect(new QuotaError('BUSY', 'no more today')).toBeInstanceOf(QuotaError);
  expect(new HengeError('BUSY', 'too late') instanceof QuotaError).toBe(false);
});
