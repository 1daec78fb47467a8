/** The scenario in node:test, which also replaces the functions of node:timers. */
const { mock, test } = require('node:test');

const fake = () => mock.timers.enable({ now: Date.now() });

fake();
require('./scenario.cjs')(test, {
  fake,
  real: () => mock.timers.reset(),
  advance: (ms) => mock.timers.tick(ms),
  runAll: () => mock.timers.runAll(),
  fakesDate: true,
});
