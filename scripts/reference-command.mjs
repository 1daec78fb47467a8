/** The command's part of references.mjs: one page, from the definitions that `henge --help` prints too. */
import { Command } from 'commander';
import { code, prose, table } from './reference-markdown.mjs';

/** Many commands share the options for reaching a cluster. Those of this command, from this one on, are listed once. */
const CONNECTION = { command: 'get', from: '--seeds' };
/** An option that so many commands define alike is explained once, and named in their usage lines. */
const COMMON_USES_MIN = 4;

const INTRODUCTION = `# The command \`henge\`

\`henge help COMMAND\` prints a command's options and examples, and \`henge --version\` the version. The exit status
is 0 for success, 1 for a failure, and 2 for wrong usage.`;

export async function commandPage({ subcommands, config }) {
  const commands = await defineAll(subcommands.COMMANDS);
  const nodeFlags = config.OPTIONS.map(({ name }) => config.flagOf(name));
  const serve = commands.find((command) => command.name() === 'serve');
  for (const option of serve.options) if (nodeFlags.includes(option.long)) option.hideHelp();
  const plain = optionsOf(commands.find((command) => command.name() === CONNECTION.command));
  const connection = plain.slice(plain.findIndex(({ long }) => long === CONNECTION.from));
  const connects = (command) => isAmong(optionsOf(command), connection[0]);
  const ownOptions = (command) => optionsOf(command).filter((one) => !(connects(command) && isAmong(connection, one)));
  const common = commonOf(commands.flatMap(leavesOf).flatMap(ownOptions));
  const offline = commands.filter((command) => !leavesOf(command).some(connects));
  const tasks = Map.groupBy(commands, (command) => command.helpGroup());
  return [
    INTRODUCTION,
    table(
      ['task', 'commands'],
      Array.from(tasks, ([task, group]) => [task, group.map(linkTo).join(', ')]),
    ),
    '## Common options',
    'A command takes those that its usage line names. They replace a connection option of the same name.',
    table(['option', 'meaning'], common.map(rowOf)),
    '## Connection options',
    `All commands take these, except ${new Intl.ListFormat('en-GB').format(offline.map((one) => code(one.name())))}.`,
    table(['option', 'meaning'], connection.map(rowOf)),
    ...commands.flatMap((command) => sectionOf(command, '##', { ownOptions, common })),
  ].join('\n\n');
}

async function defineAll(subcommands) {
  const program = new Command('henge');
  for (const { name, task, description, load } of subcommands) {
    (await load()).define(program.command(name).description(description).helpGroup(task));
  }
  return program.commands;
}

/** One of each option that many commands have. */
function commonOf(options) {
  return [...Map.groupBy(options, (option) => rowOf(option).join()).values()]
    .filter((uses) => uses.length >= COMMON_USES_MIN)
    .map(([option]) => option);
}

function sectionOf(command, marks, { ownOptions, common }) {
  const help = command.createHelp();
  const described = command.registeredArguments.filter((argument) => help.argumentDescription(argument) !== '');
  const { named = [], listed = [] } = Object.groupBy(ownOptions(command), (option) =>
    isAmong(common, option) ? 'named' : 'listed',
  );
  const rows = [
    ...described.map((argument) => [code(argument.name()), prose(help.argumentDescription(argument))]),
    ...listed.map(rowOf),
  ];
  const marked = named.map(({ flags }) => ` [${flags.replace(/^-\w, /, '')}]`).join('');
  const usage = help.commandUsage(command).replace(' [options]', `$&${marked}`);
  const summary = prose(command.description()).replace(/^./, (letter) => letter.toUpperCase());
  const notes = notesOf(command);
  // The examples of a group of commands are only a selection if its commands have their own.
  const hasNotes = notes !== '' && !command.commands.some((child) => notesOf(child) !== '');
  return [
    `${marks} ${pathOf(command)}`,
    ...(command.commands.length === 0 ? [code(usage)] : []),
    `${summary}.`,
    ...(rows.length > 0 ? [table(['argument or option', 'meaning'], rows)] : []),
    ...(command.name() === 'serve' ? ['It also takes the [options of a node](configuration.md).'] : []),
    ...(hasNotes ? [`\`\`\`text\n${notes}\n\`\`\``] : []),
    ...command.commands.flatMap((child) => sectionOf(child, `${marks}#`, { ownOptions, common })),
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
  return text
    .trim()
    .replace(/^Examples:\n/, '')
    .replace(/^ {2}/gm, '');
}

function optionsOf(command) {
  const help = command.createHelp();
  return command.options
    .filter(({ hidden }) => !hidden)
    .map((option) => ({ long: option.long, flags: option.flags, text: help.optionDescription(option) }));
}

const isAmong = (options, { flags, text }) => options.some((one) => one.flags === flags && one.text === text);
const rowOf = ({ flags, text }) => [code(flags), prose(text)];
const leavesOf = (command) => (command.commands.length === 0 ? [command] : command.commands.flatMap(leavesOf));
const linkTo = (command) => `[${code(command.name())}](#henge-${command.name()})`;

function pathOf(command) {
  return command.parent ? `${pathOf(command.parent)} ${command.name()}` : command.name();
}
