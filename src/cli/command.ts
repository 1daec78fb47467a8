/**
 * The parts that all subcommands share: how an invocation ends, where it writes, the options that mean the same
 * everywhere, and the parsing of their arguments.
 *
 * Exit status: 0 done, 1 failed, 2 wrong usage. A command ends well by returning, badly by throwing a Failure (its
 * sentence goes to standard error), and quietly with status 1 by throwing `NOTHING`.
 */
import { existsSync } from 'node:fs';
import { type Command, InvalidArgumentError, Option } from 'commander';
import { FORWARD_MODES, type ForwardMode, locationOf } from '../client/connection/seeds.js';
import { readVariables, VARIABLES, type Variables, variableValue } from '../client/environment.js';
import { harmless, printableOutput } from '../formats/printable.js';
import { parseSize, parseDuration as parseTime, sizeAdvice, ungrouped, unitAdvice } from '../formats/units.js';
import { RF_MAX } from '../ring/index.js';

/** The command could not do what was asked. The message is one sentence for a person. */
export class Failure extends Error {}

/** The command was called wrongly. Main prints the message and exits with status 2. */
export class UsageError extends Error {
  override readonly name = 'UsageError';
}

/** Ends a command with status 1 and no message: `henge get` of a key that is not there. */
export const NOTHING = new Failure('');

/** Signals that end a command in good order. SIGHUP: its terminal was closed. */
const ENDING = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;

/** Aborts its signal at the first of these. The same one again ends the process. */
export class Interruption extends AbortController implements Disposable {
  readonly #stop = (): void => this.abort();

  constructor() {
    super();
    for (const name of ENDING) process.once(name, this.#stop);
  }

  [Symbol.dispose](): void {
    for (const name of ENDING) process.off(name, this.#stop);
  }
}

/** Colours pass, so keys and names in `text` need `printableLine`. */
export function print(text: string): void {
  process.stdout.write(`${printableOutput(text)}\n`);
}

/** Writes a line to standard error. */
export function printNote(text: string): void {
  process.stderr.write(`${harmless(text)}\n`);
}

export function warn(text: string): void {
  printNote(`Warning: ${text}.`);
}

export function printResult({ json, quiet }: OutputOptions, value: unknown, text: string): void {
  if (!quiet) print(json ? JSON.stringify(value) : text);
}

/** Examples below the options of `--help`. The comment of a line, as in `ls # lists files`, is shown below it. */
export function examples(command: Command, lines: readonly string[]): Command {
  const shown = lines.map((line) => `  $ ${line.replace(/ +# /, '\n      ')}`);
  return command.addHelpText('after', `\nExamples:\n${shown.join('\n')}`);
}

interface OutputOptions {
  readonly json?: boolean;
  readonly quiet?: boolean;
}

/** `json` and `quiet` are set only for commands with these options. */
export interface ClusterOptions extends OutputOptions {
  /** Addresses only, so messages may show them. */
  readonly seeds: string;
  /** FROM=TO,... */
  readonly addressMap?: string;
  readonly forward?: ForwardMode;
  /** From a URL. */
  readonly hashTags?: boolean;
  readonly deadline: number;
  /** TLS is used if any of these is set. `tlsCa`, `tlsCert` and `tlsKey` are paths. */
  readonly tls?: boolean;
  readonly tlsCa?: string;
  readonly tlsCert?: string;
  readonly tlsKey?: string;
  readonly tlsName?: string;
  readonly user?: string;
  /** From a URL, or from the cluster's secret. */
  readonly password?: string;
  /** What to say if a password from the cluster's secret is refused. */
  readonly secretHint?: string;
  /** The configuration file of this machine's node. */
  readonly config?: string;
  /** Any certificate of the cluster's authority will do, as between nodes. */
  readonly isAnyNameTrusted?: boolean;
  /** The fault of a configuration file that the command has found by itself. */
  readonly whyNotLocal?: string;
}

/** Where install.sh and the systemd unit have a node's configuration. */
const INSTALLED_CONFIG = '/etc/henge/henge.yaml';

/** The default of --deadline for commands that must hear from a slow node, which may be their only seed. */
export const SLOW_NODE_DEADLINE = '5s';

/** Completes a command that talks to a cluster: adds the options for that, what it does, and examples. */
export function clusterCommand(
  command: Command,
  run: Parameters<Command['action']>[0],
  lines: readonly string[],
  deadline = '1s',
): void {
  const forward = new Option('--forward <when>', 'go through a seed; auto: to nodes that are out of reach');
  command
    .addOption(
      orVariable(new Option('-s, --seeds <host:port,...>', 'nodes to ask for the topology').default('127.0.0.1:7411')),
    )
    .addOption(orVariable(new Option('--url <url>', 'henge://user:password@host:port,... or henges://... for TLS')))
    .option('--config <file>', `connect like the node with this file (default: HENGE_CONFIG or ${INSTALLED_CONFIG})`)
    .addOption(orVariable(new Option('--address-map <node=host:port,...>', 'where nodes are reached from here')))
    .addOption(orVariable(forward.choices(FORWARD_MODES).default('auto')))
    .addOption(orVariable(new Option('--user <name>', 'user name; the password is read from HENGE_PASSWORD')))
    .option('--tls', "use TLS, if this machine trusts the nodes' certificates")
    .addOption(orVariable(new Option('--tls-ca <file>', "use TLS; authority that signed the nodes' certificates")))
    .addOption(orVariable(new Option('--tls-cert <file>', 'client certificate, for nodes that require one')))
    .addOption(orVariable(new Option('--tls-key <file>', 'private key of --tls-cert')))
    .addOption(orVariable(new Option('--tls-name <name>', "name in all nodes' certificates, if it is not the address")))
    .addOption(valueOption('--deadline <duration>', 'longest time that one request may take', parseDuration, deadline))
    .hook('preAction', resolveConnection)
    .action(run);
  examples(command, lines);
}

/** Flags win over variables, and those over the configuration of this machine's node. */
async function resolveConnection(command: Command): Promise<void> {
  for (const [name, value] of Object.entries(readVariables())) {
    if (command.getOptionValueSource(name) === 'env') command.setOptionValueWithSource(name, value, 'env');
  }
  const options = command.opts<ClusterOptions>();
  const sources = ['url', 'seeds'].map((name) => command.getOptionValueSource(name));
  const isNamed = options.config !== undefined;
  // `henge doctor` examines the file, also beside seeds, and reports its faults as findings.
  const isBinding = isNamed && command.name() !== 'doctor';
  if (isBinding && options.config === '') throw new UsageError('--config must not be empty.');
  if (isBinding && sources.includes('cli')) throw new UsageError('Give only one of --config, --url and --seeds.');
  if (!isBinding && (sources.includes('cli') || sources.includes('env'))) return resolveLocation(command);

  const file = options.config ?? variableValue(process.env.HENGE_CONFIG) ?? [INSTALLED_CONFIG].find(existsSync);
  if (file === undefined) return;
  const { accessBy } = await import('./local-node.js');
  try {
    const access: Partial<ClusterOptions> = { ...(await accessBy(file, options, isNamed)), config: file };
    for (const [name, value] of Object.entries(access)) command.setOptionValue(name, value);
  } catch (error) {
    const why = (error as Error).message.replace(/EACCES.*/, '$&; run the command as root');
    if (isBinding) throw new UsageError(why);
    // The default address may work all the same.
    command.setOptionValue('whyNotLocal', why);
  }
}

/** Turns a URL, given as --url or as --seeds, into the options for seeds, user, TLS and those of its query. */
function resolveLocation(command: Command): void {
  const { url, seeds, user } = command.opts<ClusterOptions & { url?: string }>();
  const [urlSource, seedsSource] = [command.getOptionValueSource('url'), command.getOptionValueSource('seeds')];
  if (urlSource === 'cli' && seedsSource === 'cli') throw new UsageError('Give --url or --seeds, not both.');
  const location = usageOf(() => locationOf(urlSource === 'cli' || seedsSource === 'default' ? (url ?? seeds) : seeds));
  command.setOptionValue('seeds', location.seeds.join(','));
  if (location.isSecure) command.setOptionValue('tls', true);
  if (location.hashTags !== undefined) command.setOptionValue('hashTags', location.hashTags);
  if (location.forward !== undefined && command.getOptionValueSource('forward') !== 'cli') {
    command.setOptionValue('forward', location.forward);
  }
  // A flag wins over a URL, and the URL's password belongs to the URL's user.
  if (command.getOptionValueSource('user') === 'cli' && location.user !== undefined && user !== location.user) return;
  command.setOptionValue('user', location.user ?? user).setOptionValue('password', location.password);
}

export function usageOf<T>(parse: () => T): T {
  try {
    return parse();
  } catch (error) {
    const { message } = error as Error;
    throw new UsageError(`${message.charAt(0).toUpperCase()}${message.slice(1)}.`);
  }
}

/** Lets an environment variable set the option: HENGE_TLS_CA for --tls-ca. An empty variable counts as unset. */
function orVariable(option: Option): Option {
  const name = option.attributeName() as keyof Variables;
  const isEmpty = VARIABLES[name] in process.env && readVariables()[name] === undefined;
  return isEmpty ? option : option.env(VARIABLES[name]);
}

/** An option whose value is parsed. `preset` is its default, written as a user would write it. */
export function valueOption(flags: string, description: string, parse: (text: string) => unknown, preset?: string) {
  const option = new Option(flags, description).argParser(parse);
  return preset === undefined ? option : option.default(parse(preset), preset);
}

export const jsonOption = () => new Option('--json', 'print JSON, for scripts');
export const quietOption = () => new Option('-q, --quiet', 'print nothing, only set the exit status');

/** `500ms`, `90s`, `5m`, `1h`, `2d`: milliseconds. Above 0. */
export function parseDuration(text: string): number {
  const ms = parseTime(text);
  if (ms !== undefined && ms >= 1) return ms;
  const advice = unitAdvice(text);
  throw new InvalidArgumentError(advice ? `It ${advice}.` : 'Give a number with a unit: 500ms, 90s, 5m, 1h, 2d.');
}

/** `100`, `4k`, `16MiB`, `1g`: bytes, in powers of 1,024. Above 0. */
export function parseBytes(text: string): number {
  const bytes = parseSize(text);
  const advice = sizeAdvice(text);
  if (advice !== undefined) throw new InvalidArgumentError(`In this size ${advice}.`);
  if (bytes === undefined || bytes < 1)
    throw new InvalidArgumentError('Give bytes, or a number with a unit: 100, 4k, 16m, 1g.');
  return bytes;
}

export function parseCount(text: string): number {
  const value = Number(ungrouped(text).replaceAll('_', ''));
  if (!Number.isSafeInteger(value) || value < 1) throw new InvalidArgumentError('Give a whole number above 0.');
  return value;
}

export function parseFactor(text: string): number {
  const rf = /^\d+$/.test(text) ? Number(text) : 0;
  if (rf < 1 || rf > RF_MAX) throw new InvalidArgumentError(`Give a whole number from 1 to ${RF_MAX}.`);
  return rf;
}

export function parseNumber(text: string): number {
  const value = Number(text);
  if (text.trim() === '' || !Number.isFinite(value)) throw new InvalidArgumentError('Give a number.');
  return value;
}
