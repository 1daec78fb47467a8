/** The command's part of references.mjs: one page, from the definitions that `henge --help` prints too. */
import { Command } from 'commander';
import { code, prose, table } from './reference-markdown.mjs';

/** Many commands share the options for reaching a cluster. Those of this command, from this one on, are listed once. */
const SHARED = { command: 'get', from: '--seeds' };

const INTRODUCTION = `# The command \`henge\`

\`henge help COMMAND\` prints the same as this page, and \`henge --version\` the version. The exit status is 0 for
success, 1 for a failure, and 2 for wrong usage.`;

export async function commandPage({ subcommands, config }) {
  const commands = await defineAll(subcommands.COMMANDS);
  const nodeFlags = config.OPTIONS.map(({ name }) => config.flagOf(name));
  const serve = commands.find((command) => command.name() === 'serve');
  for (const option of serve.options) if (nodeFlags.includes(option.long)) option.hideHelp();
  const plain = commands.find((command) => command.name() === SHARED.command);
  const shared = plain.options.slice(plain.options.findIndex(({ long }) => long === SHARED.from));
  const sharedRows = shared.map((option) => optionRow(plain, option));
  const overview = commands.map((one, at) => [
    one.helpGroup() === commands[at - 1]?.helpGroup() ? '' : one.helpGroup(),
    `[${code(one.name())}](#henge-${one.name()})`,
    one.description(),
  ]);
  return [
    INTRODUCTION,
    table(['task', 'command', 'what it does'], overview),
    '## Connection options',
    table(['option', 'meaning'], sharedRows),
    ...commands.flatMap((command) => sectionOf(command, '##', sharedRows)),
  ].join('\n\n');
}

async function defineAll(subcommands) {
  const program = new Command('henge');
  for (const { name, task, description, load } of subcommands) {
    (await load()).define(program.command(name).description(description).helpGroup(task));
  }
  return program.commands;
}

function sectionOf(command, marks, sharedRows) {
  const help = command.createHelp();
  const described = command.registeredArguments.filter((argument) => help.argumentDescription(argument) !== '');
  const options = command.options.filter(({ hidden }) => !hidden).map((option) => optionRow(command, option));
  const isShared = ([flags, text]) => sharedRows.some((row) => row[0] === flags && row[1] === text);
  const connects = options.some((row) => row[0] === sharedRows[0][0] && isShared(row));
  const rows = [
    ...described.map((argument) => [code(argument.name()), prose(help.argumentDescription(argument))]),
    ...options.filter((row) => !(connects && isShared(row))),
  ];
  const summary = prose(command.description()).replace(/^./, (letter) => letter.toUpperCase());
  const notes = notesOf(command);
  return [
    `${marks} ${pathOf(command)}`,
    `${code(help.commandUsage(command))}\n\n${summary}.`,
    ...(rows.length > 0 ? [table(['argument or option', 'meaning'], rows)] : []),
    ...(connects ? ['It also takes the [connection options](#connection-options).'] : []),
    ...(command.name() === 'serve' ? ['It also takes the [options of a node](configuration.md).'] : []),
    ...(notes === '' ? [] : [`\`\`\`text\n${notes}\n\`\`\``]),
    ...command.commands.flatMap((child) => sectionOf(child, `${marks}#`, sharedRows)),
  ];
}

/** What the help prints after the options: examples and remarks. */
function notesOf(command) {
  let text = '';
  const write = (part) => {
    text += part;
  };
  command.configureOutput({ writeOut: write }).configureHelp({ formatHelp: () => '' });
  command.outputHelp();
  return text.trim();
}

function optionRow(command, option) {
  return [code(option.flags), prose(command.createHelp().optionDescription(option))];
}

function pathOf(command) {
  return command.parent ? `${pathOf(command.parent)} ${command.name()}` : command.name();
}
