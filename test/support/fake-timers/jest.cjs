/** The scenario in Jest, whose configuration has `fakeTimers.enableGlobally`. */
const legacyFakeTimers = !('clock' in setTimeout);

require('./scenario.cjs')(test, {
  fake: () => jest.useFakeTimers({ legacyFakeTimers }),
  real: () => jest.useRealTimers(),
  advance: (ms) => jest.advanceTimersByTime(ms),
  runAll: () => jest.runAllTimers(),
  fakesDate: !legacyFakeTimers,
});
