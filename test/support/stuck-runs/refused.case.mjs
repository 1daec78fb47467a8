/** Passes if it is run in a shared worker that has the real globals, and refuses fakes. */
import dns from 'node:dns';
import { expect, it, vi } from 'vitest';

it('finds the real globals', () => {
  expect([Math.random.name, Date.now.name, dns.lookup.name]).toEqual(['random', 'now', 'lookup']);
  expect([process.env.LEFT_BEHIND, globalThis.leftBehind]).toEqual([undefined, undefined]);
});

it('may not fake them', () => {
  expect(() => vi.useFakeTimers()).toThrow('a process of its own');
  expect(() => vi.spyOn(dns, 'lookup')).toThrow('a process of its own');
  expect(() => vi.spyOn(process, 'nextTick')).toThrow('test/programs/');
  expect(() => Object.assign(process, { nextTick() {} })).toThrow('test/programs/');
});
