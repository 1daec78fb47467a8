/** Warns of usage that a release accepted and that still works, but is probably a mistake. */

/** Bounds the memory and the output if an app passes data in place of options. */
const WARNINGS_MAX = 100;

const warned = new Set<string>();

/** Emits a DeprecationWarning once in a process for each `subject`. `explain` runs only then. */
export function deprecate(code: string, subject: string, explain: () => string): void {
  if (warned.has(subject) || warned.size >= WARNINGS_MAX) return;
  warned.add(subject);
  process.emitWarning(`Henge: ${explain()}`, { type: 'DeprecationWarning', code });
}
