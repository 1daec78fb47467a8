/** For the Vitest that fake-timers.test.ts starts. */
export default {
  test: { root: import.meta.dirname, include: ['vitest.mjs'], testTimeout: 40_000 },
  cacheDir: process.env.TMPDIR,
};
