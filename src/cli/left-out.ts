/** Takes the place of each subcommand that the client's package lacks (scripts/client-command.mjs). */
import type { Command } from 'commander';
import { Failure } from './command.js';

export function define(command: Command): void {
  const advice = `henge ${command.name()} is in the package henge-server, and only the client is installed here.`;
  command
    .allowUnknownOption()
    .allowExcessArguments()
    .addHelpText('after', `\n${advice}`)
    .action(() => {
      throw new Failure(advice);
    });
}
