import { describe, expect, it } from 'vitest';
import { Breaker } from '../../../src/client/connection/health.js';
import { RoundTrip } from '../../../src/client/connection/round-trip.js';

const half = (): number => 0.5;

describe('a breaker', () => {
  const vitals = (timeouts: number) => ({ timeouts, timeoutsSince: 0 });

  it('opens after many timeouts in a row over some time', () => {
    const breaker = new Breaker();
    breaker.observe(vitals(19), 10_000, half);
    expect(breaker.isOpen).toBe(false);
    breaker.observe(vitals(1_000), 100, half);
    expect(breaker.isOpen).toBe(false);
    breaker.observe(vitals(20), 300, half);
    expect(breaker.isOpen).toBe(true);
  });

  it('sends a probe now and then while it is open, and closes at the first response in time', () => {
    const breaker = new Breaker();
    expect(breaker.takeProbe(0, half)).toBe(false);
    breaker.observe(vitals(20), 1_000, half);
    const probes = Array.from({ length: 300 }, (_, i) => breaker.takeProbe(1_000 + i * 10, half));
    expect(probes.filter(Boolean).length).toBe(5);
    expect(probes[0]).toBe(false);
    breaker.observe(vitals(0), 4_000, half);
    expect(breaker.isOpen).toBe(false);
    expect(breaker.takeProbe(9_000, half)).toBe(false);
  });
});

describe('a round trip', () => {
  const after = (...samples: number[]): RoundTrip => {
    const roundTrip = new RoundTrip();
    roundTrip.assume(5_000);
    for (const ms of samples) roundTrip.record(ms);
    return roundTrip;
  };

  it('is smoothed as in RFC 6298, from the first sample on', () => {
    expect(after(100, 180).usualMs).toBe(110);
    expect(after(100, 180).boundMs(1)).toBe(110 + 57.5);
  });

  it('allows for a delay after one sample, and counts on it after two', () => {
    expect([after(1, 1, 400).boundMs(), after(1, 1, 400).lastingMs]).toEqual([400, 1]);
    expect(after(1, 400, 400).lastingMs).toBe(400);
  });

  it('forgets a stall after four quick samples', () => {
    expect(after(1, 3_000, 1, 1, 1).usualMs).toBeGreaterThan(100);
    expect(after(1, 3_000, 1, 1, 1, 1).boundMs()).toBe(1);
  });
});
