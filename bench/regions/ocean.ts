/**
 * Two network namespaces with a long cable between them (cable.cc), which can be cut:
 *
 *   shore .101 ══ 40 ms each way ══ shore .102
 *        └────── this process .100 ──────┘
 *
 * This process reaches both shores without delay, so it can play the apps of both. It routes nothing between them. All
 * addresses are from 198.18.0.0/15, which is reserved for tests like this.
 */
import { type ChildProcess, execFile, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { temporaryFolder } from '../../rig/folders.js';
import { ROOT } from '../../rig/paths.js';
import type { Context } from '../suite.js';

export const ONE_WAY_MS = 40;

export interface Shore {
  readonly host: string;
  /** Runs the rest of its arguments there. */
  readonly command: readonly string[];
}

const SUBNET = `198.18.${process.pid % 256}`;
const HOME = `${SUBNET}.100`;
const ENDS = [1, 2].map((end) => ({
  namespace: `henge-shore${end}-${process.pid}`,
  host: `${SUBNET}.${100 + end}`,
  farHost: `${SUBNET}.${103 - end}`,
  cableDevice: `ho${end}x${process.pid}`,
  homeDevice: `hs${end}x${process.pid}`,
}));

const tryIp = (line: string) => spawnSync('ip', line.split(' '), { encoding: 'utf8' });

function ip(line: string): void {
  const { status, stderr } = tryIp(line);
  if (status !== 0) throw new Error(`ip ${line}: ${stderr}`);
}

/** Why this process cannot make an ocean, if it cannot. */
export function obstacleToOcean(): string | undefined {
  const trial = `henge-trial-ocean-${process.pid}`;
  if (tryIp(`netns add ${trial}`).status !== 0) return 'this process may not make network namespaces (ip netns add)';
  const { status } = tryIp(`netns exec ${trial} ip tuntap add dev trial mode tun`);
  tryIp(`netns del ${trial}`);
  return status === 0 ? undefined : 'this process may not make TUN devices (/dev/net/tun)';
}

export class Ocean {
  readonly shores: readonly Shore[] = ENDS.map(({ host, namespace }) => ({
    host,
    command: ['ip', 'netns', 'exec', namespace],
  }));

  private constructor(private readonly cable: ChildProcess) {}

  /** A process can have one ocean at a time. It is removed when the context ends. */
  static async open({ defer }: Pick<Context, 'defer'>): Promise<Ocean> {
    const program = join(temporaryFolder(join(tmpdir(), 'henge-cable-'), defer), 'cable');
    await promisify(execFile)('g++', ['-std=c++17', '-O1', join(ROOT, 'bench/regions/cable.cc'), '-o', program]);
    const words = [...ENDS.map(({ cableDevice }) => cableDevice), String(ONE_WAY_MS * 1_000)];
    // In a process group of its own, the cable outlasts a Ctrl-C until the clean-up.
    const cable = spawn(program, words, { stdio: ['pipe', 'pipe', 'inherit'], detached: true });
    const ended = once(cable, 'exit');
    process.once('exit', removeShores);
    defer(async () => {
      cable.kill();
      await ended;
      removeShores();
      process.off('exit', removeShores);
    });
    await Promise.race([once(cable.stdout, 'data'), ended]);
    // A real network does not wait for a processor.
    spawnSync('chrt', ['--rr', '--pid', '1', `${cable.pid}`]);
    for (const end of ENDS) makeShore(end);
    return new Ocean(cable);
  }

  cut(): void {
    this.cable.stdin?.write('c');
  }

  mend(): void {
    this.cable.stdin?.write('m');
  }
}

function makeShore({ namespace, host, farHost, cableDevice, homeDevice }: (typeof ENDS)[number]): void {
  ip(`netns add ${namespace}`);
  ip(`link set ${cableDevice} netns ${namespace}`);
  ip(`link add ${homeDevice} type veth peer name home netns ${namespace}`);
  ip(`address add ${HOME} peer ${host} dev ${homeDevice}`);
  ip(`link set ${homeDevice} up`);
  ip(`-n ${namespace} address add ${host} peer ${HOME} dev home`);
  ip(`-n ${namespace} address add ${host} peer ${farHost} dev ${cableDevice}`);
  for (const device of ['lo', 'home', cableDevice]) ip(`-n ${namespace} link set ${device} up`);
}

/** Deleting a namespace deletes its devices too, but only later. The next ocean uses the same names. */
function removeShores(): void {
  for (const { namespace, homeDevice } of ENDS) {
    tryIp(`link del ${homeDevice}`);
    tryIp(`netns del ${namespace}`);
  }
}
