/**
 * `henge completion SHELL`: a script that completes subcommands and options, made from the commands themselves.
 *
 * The script is static: nothing is run at the press of a key, so completion is instant and works without a cluster.
 */
import { Argument, type Command, type Option } from 'commander';
import { examples } from './command.js';

export function define(command: Command): void {
  command
    .addArgument(new Argument('<shell>').choices(['bash', 'zsh', 'fish']))
    .action((shell: keyof typeof SCRIPTS) => {
      process.stdout.write(SCRIPTS[shell](command.parent?.commands ?? []));
    });
  examples(command, [
    'source <(henge completion bash) # this shell; put it into ~/.bashrc to keep it',
    'henge completion zsh > ~/.zsh/completions/_henge # a folder of your $fpath',
    'henge completion fish > ~/.config/fish/completions/henge.fish',
  ]);
}

/** The words that may follow a command: the choices of its arguments, and its subcommands. */
const choicesOf = ({ registeredArguments, commands }: Command): string[] => [
  ...registeredArguments.flatMap(({ argChoices = [] }) => argChoices),
  ...commands.map((subcommand) => subcommand.name()),
];

/** The options of a command and of its subcommands, each once. */
function optionsOf(command: Command): Option[] {
  const all = [command, ...command.commands].flatMap(({ options }) => options);
  return all.filter(({ long }, at) => all.findIndex((other) => other.long === long) === at);
}

const flagsOf = (option: Option) => [option.short, option.long].filter((flag) => flag !== undefined);

const SCRIPTS = { bash, zsh, fish };

function bash(commands: readonly Command[]): string {
  const cases = commands.map((command) => {
    const words = [...choicesOf(command), ...optionsOf(command).flatMap(flagsOf), '--help'];
    return `    ${command.name()}) words='${words.join(' ')}' ;;`;
  });
  return `# bash completion for henge
_henge() {
  local current=\${COMP_WORDS[COMP_CWORD]} words
  if [ "$COMP_CWORD" -eq 1 ]; then
    COMPREPLY=($(compgen -W '${commands.map((command) => command.name()).join(' ')} --help --version' -- "$current"))
    return
  fi
  case \${COMP_WORDS[1]} in
${cases.join('\n')}
    *) words='' ;;
  esac
  COMPREPLY=($(compgen -W "$words" -- "$current"))
}
complete -o default -F _henge henge
`;
}

const takesValue = ({ required, optional }: Option): boolean => required || optional;

function zsh(commands: readonly Command[]): string {
  const quote = (text: string) => text.replaceAll("'", "'\\''").replaceAll('[', '\\[').replaceAll(']', '\\]');
  const names = commands.map(
    (command) => `    '${command.name()}:${quote(command.description()).replaceAll(':', '\\:')}'`,
  );
  const cases = commands.map((command) => {
    const choices = choicesOf(command);
    const argument = choices.length === 0 ? '*:argument:_files' : `*:argument:(${choices.join(' ')})`;
    const specs = optionsOf(command).flatMap((option) =>
      flagsOf(option).map((flag) => `'${flag}[${quote(option.description)}]${takesValue(option) ? ':value:' : ''}'`),
    );
    return `    ${command.name()}) _arguments ${specs.join(' ')} '--help[show help]' '${argument}' ;;`;
  });
  return `#compdef henge
_henge() {
  local -a commands
  commands=(
${names.join('\n')}
  )
  if (( CURRENT == 2 )); then
    _describe 'command' commands
    return
  fi
  shift words
  (( CURRENT-- ))
  case $words[1] in
${cases.join('\n')}
  esac
}
# Run from a file of fpath, this is the first completion itself; sourced, it only makes itself known.
if [ "$funcstack[1]" = _henge ]; then _henge "$@"; else compdef _henge henge; fi
`;
}

function fish(commands: readonly Command[]): string {
  const quote = (text: string) => text.replaceAll('\\', '\\\\').replaceAll("'", "\\'");
  const lines = commands.flatMap((command) => {
    const behind = `complete -c henge -n '__fish_seen_subcommand_from ${command.name()}'`;
    return [
      `complete -c henge -n __fish_use_subcommand -f -a ${command.name()} -d '${quote(command.description())}'`,
      ...choicesOf(command).map((choice) => `${behind} -f -a ${choice}`),
      ...optionsOf(command).map((option) => {
        const flags = flagsOf(option).map((flag) =>
          flag.startsWith('--') ? `-l ${flag.slice(2)}` : `-s ${flag.slice(1)}`,
        );
        return `${behind} ${flags.join(' ')}${takesValue(option) ? ' -r' : ''} -d '${quote(option.description)}'`;
      }),
    ];
  });
  return `# fish completion for henge\n${lines.join('\n')}\n`;
}
