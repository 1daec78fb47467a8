/**
 * `henge healthcheck`: the HEALTHCHECK of the image. A container engine does not tell a health check the container's
 * arguments, so this finds each `henge serve` in /proc, works out its configuration, and requests `/livez` there.
 */
import { once } from 'node:events';
import { existsSync, readdirSync, readFileSync, readlinkSync, realpathSync } from 'node:fs';
import { get, type IncomingMessage } from 'node:http';
import { resolve } from 'node:path';
import { Command } from 'commander';
import { loadConfig } from '../daemon/index.js';
import { formatHostPort, type HostPort } from '../formats/addresses.js';
import { reasonOf } from '../protocol/index.js';
import { examples, Failure } from './command.js';
import { withNodeOptions } from './serve.js';

/** Docker gives a health check 30 s, and keeps its message only if it ends by itself. */
const RESPONSE_MS_MAX = 20_000;

interface NodeProcess {
  readonly pid: string;
  readonly flags: Readonly<Record<string, unknown>>;
  readonly environment: Readonly<Record<string, string>>;
}

export function define(command: Command): void {
  command.argument('[pid]', 'check only the node with this primary process').action(check);
  examples(command, ['henge healthcheck # finds the HTTP port from the flags, variables and file of henge serve']);
}

async function check(only: string | undefined): Promise<void> {
  const pids = readdirSync('/proc').filter((name) => (only === undefined ? /^\d+$/.test(name) : name === only));
  const nodes = pids.flatMap((pid) => nodeProcess(pid) ?? []);
  if (nodes.length === 0)
    throw new Failure(`No henge serve runs ${only === undefined ? 'here' : `as process ${only}`}.`);
  await Promise.all(nodes.map(httpAddressOf).map(probe));
}

/** Undefined unless the process runs this same program with `serve`, in this network namespace. */
function nodeProcess(pid: string): NodeProcess | undefined {
  const listIn = (file: string): string[] => readFileSync(`/proc/${pid}/${file}`, 'utf8').split('\0').slice(0, -1);
  try {
    const words = listIn('cmdline');
    if (!words.includes('serve')) return undefined;
    const folder = realpathSync(`/proc/${pid}/cwd`);
    const at = words.findIndex((word) => isThisProgram(resolve(folder, word)));
    if (at < 0 || readlinkSync(`/proc/${pid}/ns/net`) !== readlinkSync('/proc/self/ns/net')) return undefined;
    const command = withNodeOptions(new Command()).exitOverride();
    const { operands, unknown } = command.parseOptions(words.slice(at + 1));
    if (operands[0] !== 'serve' || unknown.length > 0) return undefined;
    const environment = Object.fromEntries(listIn('environ').map((variable) => variable.split(/=(.*)/s)));
    return { pid, flags: command.opts(), environment };
  } catch {
    // The process has ended, or is another user's.
    return undefined;
  }
}

const isThisProgram = (path: string): boolean =>
  existsSync(path) && realpathSync(path) === realpathSync(process.argv[1] ?? '');

function httpAddressOf({ pid, ...input }: NodeProcess): HostPort {
  // The path of the configuration file may be relative.
  process.chdir(`/proc/${pid}/cwd`);
  const { http } = loadConfig(input).config;
  if (http.port === 0) throw new Failure(`Process ${pid} has chosen a free HTTP port; give --http a fixed one.`);
  return http;
}

/** Linux takes a wildcard address for loopback, and `/livez` needs neither TLS nor a user. */
async function probe(address: HostPort): Promise<void> {
  const url = `http://${formatHostPort(address)}/livez`;
  try {
    const request = get({ ...address, path: '/livez', agent: false, signal: AbortSignal.timeout(RESPONSE_MS_MAX) });
    const [response] = (await once(request, 'response')) as [IncomingMessage];
    if (response.resume().statusCode !== 200) throw new Error(`status ${response.statusCode}`);
  } catch (error) {
    throw new Failure(`${url}: ${reasonOf(error)}`);
  }
  process.stdout.write(`${url}: ok\n`);
}
