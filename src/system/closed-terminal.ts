/**
 * Lets a process whose terminal was closed end with its own exit status. At exit Node restores the settings of each
 * terminal among its standard descriptors, and aborts if that fails. It skips descriptors that are closed.
 */
import { closeSync } from 'node:fs';
import { isatty } from 'node:tty';

export function surviveClosedTerminal(): void {
  const terminals = [0, 1, 2].filter(isatty);
  process.on('exit', () => {
    // A closed terminal no longer counts as one.
    for (const descriptor of terminals) if (!isatty(descriptor)) closeSync(descriptor);
  });
}
