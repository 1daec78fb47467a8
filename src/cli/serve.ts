/** `henge serve`: runs a node until it is told to stop. */
import { type Command, Option } from 'commander';
import { ConfigError, describeConfig, flagOf, loadConfig, OPTIONS, runNode } from '../daemon/index.js';
import { examples, printNote, UsageError } from './command.js';

export function define(command: Command): void {
  for (const { name, argument, help } of OPTIONS) {
    // A switch that is on by default takes a value to turn it off, and also stands alone like the others.
    const value = argument === 'true|false' ? `[${argument}]` : `<${argument}>`;
    command.addOption(new Option(argument === undefined ? flagOf(name) : `${flagOf(name)} ${value}`, help));
  }
  command
    .option('--config <FILE>', 'read options from this YAML or JSON file; names as in "maxValue: 4mb"')
    .option('--print-config', 'print the effective configuration with the source of each value, and exit')
    .action(serve);
  examples(command, [
    'henge serve --memory 2gb',
    'henge serve --name a --listen 127.0.0.1:7411 --arena /dev/shm/henge-a',
    'HENGE_MEMORY=512mb henge serve --config /etc/henge.yaml --print-config',
  ]).addHelpText(
    'after',
    '\nEvery option can be set by a variable too: HENGE_MAX_VALUE for --max-value.\n' +
      'Flags win over variables, and variables over the file.',
  );
}

async function serve(flags: Readonly<Record<string, unknown>>): Promise<void> {
  const input = { flags, environment: process.env };
  try {
    if (flags.printConfig !== true) return await runNode(input);
    const loaded = loadConfig(input);
    for (const warning of loaded.warnings) printNote(`warning: ${warning}`);
    process.stdout.write(describeConfig(loaded));
  } catch (error) {
    throw error instanceof ConfigError ? new UsageError(error.message) : error;
  }
}
