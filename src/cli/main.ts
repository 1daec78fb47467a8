#!/usr/bin/env node
/** The `henge` command: runs one of subcommands.ts. command.ts says how they end. */
import { Command, CommanderError } from 'commander';
import { withoutPassword } from '../client/base/arguments.js';
import { harmless } from '../formats/printable.js';
import { versionText } from '../formats/wording.js';
import { surviveClosedTerminal } from '../system/closed-terminal.js';
import { COMMIT, VERSION } from '../system/version.js';
import { UsageError } from './command.js';
import { COMMANDS, HELP_TASK } from './subcommands.js';

const NAMES = COMMANDS.map(({ name }) => name);

/** Adds all subcommands, and defines the one that the command line uses, or all for the completion script. */
async function addCommands(program: Command, [first, second]: readonly string[]): Promise<void> {
  const used = first === 'help' ? second : first;
  for (const { name, task, description, load } of COMMANDS) {
    const command = program.command(name).description(description).helpGroup(`${task}:`);
    if (name !== used && used !== 'completion') continue;
    (await load()).define(command);
    leadToHelp(command, `henge ${name}`);
  }
  program.commandsGroup(`${HELP_TASK}:`).helpCommand(true);
}

/** `henge -s HOST:PORT status` means `henge status -s HOST:PORT`. */
function commandFirst(words: readonly string[]): readonly string[] {
  const at = words[0]?.startsWith('-') ? words.findIndex((word) => NAMES.includes(word)) : 0;
  return at > 0 ? [...words.slice(at, at + 1), ...words.slice(0, at), ...words.slice(at + 1)] : words;
}

/** Suggests `delete` for `henge del`. Commander would suggest `dev`, which has more letters in common. */
function refuseBeginning([word = '']: readonly string[]): void {
  const names = word === '' ? [] : NAMES.filter((name) => name.startsWith(word));
  if (names.length !== 1 || names[0] === word) return;
  throw new UsageError(`there is no command '${word}'; did you mean henge ${names[0]}?`);
}

/** command() copies the parent's settings at that moment, so these must be set on every subcommand. */
function leadToHelp(command: Command, path: string): void {
  command.exitOverride().showHelpAfterError(`(see: ${path} --help)`);
  for (const child of command.commands) leadToHelp(child, `${path} ${child.name()}`);
}

/** Runs the command that these arguments name, and resolves to the exit status. */
async function main(given: readonly string[]): Promise<number> {
  const words = commandFirst(given);
  const program = new Command('henge')
    .description('A sharded, replicated cache cluster')
    .version(versionText({ version: VERSION, commit: COMMIT }), '-V, --version', 'print the version and the commit')
    // Commander quotes arguments that it does not know, and one of them may be a URL.
    .configureOutput({
      outputError: (text, write) => write(harmless(text).replace(/(henge|redis|valkey)s?:\/\/\S+/gi, withoutPassword)),
    })
    .exitOverride()
    .showHelpAfterError('(henge help shows all commands, henge help COMMAND one of them)');
  await addCommands(program, words);

  try {
    refuseBeginning(words);
    await program.parseAsync(words, { from: 'user' });
    return process.exitCode === undefined ? 0 : Number(process.exitCode);
  } catch (error) {
    if (error instanceof CommanderError) return error.exitCode === 0 ? 0 : 2;
    const sentence = error instanceof Error ? error.message : String(error);
    // An empty message: the exit status alone reports the failure, such as a missing key.
    if (sentence !== '') process.stderr.write(harmless(`henge: ${sentence}\n`));
    return error instanceof UsageError ? 2 : 1;
  }
}

// A reader that has seen enough (`henge scan | head`) closes the pipe. That is not a failure.
process.stdout.on('error', (error: NodeJS.ErrnoException) => {
  if (error.code === 'EPIPE') process.exit(0);
  process.stderr.write(`henge: The output cannot be written: ${error.message}\n`);
  process.exit(1);
});
surviveClosedTerminal();
void main(process.argv.slice(2)).then((status) => {
  // A failed command ends the process even if it left something open. `henge serve` resolves while its node runs.
  if (status !== 0) process.exit(status);
});
