/**
 * Decides which unit files get a process of their own: those that fake Node's functions or replace modules. In a shared
 * worker, a fake also reaches the timers and sockets that earlier files have left, and modules that are loaded
 * meanwhile keep it. The rule reads the file's text. If it misses a fake, the runner refuses that (runner.mjs).
 */

/** The simulator's world replaces the timers and clocks. */
const SIMULATOR = /\bsimulation\//;
const FAKES = /\b(useFakeTimers|useSteadyTime|setSystemTime|stubGlobal|syncBuiltinESMExports)\(/;
const REPLACED_MODULES = /\bvi\.(mock|doMock|resetModules)\(/;

/**
 * @param {string} path relative to the project's root
 * @param {string} text
 */
export function needsOwnProcess(path, text) {
  const imports = [...text.matchAll(/^import ([^;]+) from '(.+)';/gm)];
  if ([path, ...imports.map(([, , from]) => from)].some((name) => SIMULATOR.test(name))) return true;
  if (FAKES.test(text) || REPLACED_MODULES.test(text)) return true;
  const ofNode = imports.flatMap(([, names, from]) => (from.startsWith('node:') ? names.match(/\w+/g) : []));
  return [...text.matchAll(/\bspyOn\(\s*(\w+)/g)].some(([, name]) => name in globalThis || ofNode.includes(name));
}
