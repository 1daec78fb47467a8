/**
 * A real etcd of one or three members, for tests and measurements. It listens on loopback and keeps its data in a
 * temporary folder.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { ETCD_ELECTIONS } from '../src/cli/init/files.js';
import { freePorts } from './ports.js';
import { hasPaused, isInstalled } from './process.js';

const READY_MS_MAX = 30_000;
/**
 * Short elections, so that tests that kill the leader are short. They also allow leases of one second, the shortest in
 * etcd.
 */
const TIMES = ['--heartbeat-interval=50', '--election-timeout=500'];

interface Member {
  readonly name: string;
  readonly clientUrl: string;
  readonly secureUrl: string;
  readonly peerUrl: string;
  process: ChildProcess;
}

interface Launch {
  /** Runs each server, such as `taskset -c 0`. */
  readonly command?: readonly string[] | undefined;
  readonly times?: readonly string[];
}

/** Paths of the files. */
export interface EtcdCertificate {
  readonly cert: string;
  readonly key: string;
  readonly authority: string;
}

export class Etcd implements AsyncDisposable {
  readonly #folder = mkdtempSync(join(tmpdir(), 'henge-etcd-'));
  readonly #members: Member[] = [];

  /** Kills the servers when the test run is interrupted. */
  readonly #killAll = () => {
    for (const { process } of this.#members) process.kill('SIGKILL');
  };

  private constructor(
    readonly certificate: EtcdCertificate | undefined,
    private readonly launch: Launch = {},
  ) {
    process.once('exit', this.#killAll);
  }

  /** With a certificate the servers also accept TLS, from clients that have a certificate too. */
  static start(size: 1 | 3 = 1, host = '127.0.0.1', certificate?: EtcdCertificate): Promise<Etcd> {
    return Etcd.#start(new Etcd(certificate), size, host);
  }

  /** One member on `host`, which `command` runs. */
  static startOn(host: string, command: readonly string[]): Promise<Etcd> {
    return Etcd.#start(new Etcd(undefined, { command }), 1, host);
  }

  /** Three members with the elections that `henge init` sets. */
  static startAsInit(command?: readonly string[]): Promise<Etcd> {
    const times = Object.entries(ETCD_ELECTIONS).map(([option, value]) => `--${option}=${value}`);
    return Etcd.#start(new Etcd(undefined, { command, times }), 3, '127.0.0.1');
  }

  static async #start(etcd: Etcd, size: number, host: string): Promise<Etcd> {
    const port = await freePorts(3 * size);
    const plans = Array.from({ length: size }, (_, index) => ({
      name: `m${index}`,
      clientUrl: `http://${host}:${port + 3 * index}`,
      secureUrl: `https://${host}:${port + 3 * index + 1}`,
      peerUrl: `http://${host}:${port + 3 * index + 2}`,
    }));
    const all = plans.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join(',');
    for (const plan of plans) etcd.#members.push({ ...plan, process: etcd.#spawn(plan, all) });
    await etcd.ready();
    return etcd;
  }

  get urls(): readonly string[] {
    return this.#members.map(({ clientUrl }) => clientUrl);
  }

  get url(): string {
    return this.#member(0).clientUrl;
  }

  get secureUrls(): readonly string[] {
    return this.#members.map(({ secureUrl }) => secureUrl);
  }

  get secureUrl(): string {
    return this.#member(0).secureUrl;
  }

  /** Resolves when all members serve, except killed ones. */
  async ready(): Promise<void> {
    for (const { clientUrl, process } of this.#members) {
      if (process.killed) continue;
      const untilMs = performance.now() + READY_MS_MAX;
      while (!(await isHealthy(clientUrl))) {
        if (performance.now() > untilMs) throw new Error(`etcd at ${clientUrl} does not serve`);
        await new Promise((resolve) => setTimeout(resolve, 50));
      }
    }
  }

  /** Pauses a member. Resolves when all its threads have stopped. */
  async pause(index = 0): Promise<void> {
    const { process } = this.#member(index);
    process.kill('SIGSTOP');
    await hasPaused(process.pid ?? 0);
  }

  resume(index = 0): void {
    this.#member(index).process.kill('SIGCONT');
  }

  async kill(index = 0): Promise<void> {
    const { process } = this.#member(index);
    process.kill('SIGKILL');
    if (process.exitCode === null && process.signalCode === null) await once(process, 'exit');
  }

  /** Starts the killed member of an etcd of one again. With `isAfresh` its data is deleted first. */
  async restart({ isAfresh = false } = {}): Promise<void> {
    const member = this.#member(0);
    if (isAfresh) rmSync(join(this.#folder, member.name), { recursive: true });
    member.process = this.#spawn(member, `${member.name}=${member.peerUrl}`);
    await this.ready();
  }

  /** Copies the data of an etcd of one. The result restores it, so that revisions and Raft indexes go back. */
  async backUp(): Promise<() => Promise<void>> {
    const [data, copy] = [join(this.#folder, this.#member(0).name), join(this.#folder, 'backup')];
    await this.pause();
    cpSync(data, copy, { recursive: true });
    this.resume();
    return async () => {
      await this.kill();
      rmSync(data, { recursive: true });
      cpSync(copy, data, { recursive: true });
      await this.restart();
    };
  }

  /**
   * Restarts an etcd of one at this revision, like `--bump-revision` of a restore, which etcd 3.4.23 lacks. etcd counts
   * on from its last compaction, whose revision follows its key in the database, in a page without a checksum.
   */
  async raiseRevision(revision: bigint): Promise<void> {
    const write = () => this.ask('/v3/kv/put', { key: btoa('raised') });
    const { header } = (await write()) as { header: { revision: string } };
    await this.ask('/v3/kv/compaction', { revision: header.revision, physical: true });
    // This brings the compaction to the disk.
    await this.ask('/v3/maintenance/defragment', {});
    await this.kill();
    const [file, key] = [join(this.#folder, this.#member(0).name, 'member/snap/db'), 'finishedCompactRev'];
    const database = readFileSync(file);
    for (let at = database.indexOf(key); at >= 0; at = database.indexOf(key, at + 1)) {
      database.writeBigInt64BE(revision, at + key.length);
    }
    writeFileSync(file, database);
    await this.restart();
    const raised = (await write()) as { header: { revision: string } };
    if (BigInt(raised.header.revision) <= revision) throw new Error('etcd has not taken the revision');
  }

  /** Sends a request to the JSON gateway of a living member, for changes that bypass the registry under test. */
  async ask(path: string, body: unknown): Promise<Record<string, unknown>> {
    const url = this.#members.find(({ process }) => !process.killed)?.clientUrl ?? '';
    return ask(url, path, body);
  }

  /** The index of the leading member. */
  async leader(): Promise<number> {
    const status = await this.ask('/v3/maintenance/status', {});
    const ids = await Promise.all(this.urls.map(async (url) => memberId(await ask(url, '/v3/maintenance/status', {}))));
    return ids.indexOf(String(status.leader));
  }

  /** Resolves when this member leads. */
  async elect(index: number): Promise<void> {
    const targetID = memberId(await ask(this.#member(index).clientUrl, '/v3/maintenance/status', {}));
    for (const untilMs = performance.now() + READY_MS_MAX; performance.now() < untilMs; await sleep(50)) {
      const leader = await this.leader();
      if (leader === index) return;
      if (leader >= 0) await ask(this.#member(leader).clientUrl, '/v3/maintenance/transfer-leadership', { targetID });
    }
    throw new Error(`member ${index} of etcd does not become its leader`);
  }

  /** Signals a member without waiting, so that it stops together with a node. */
  signal(index: number, name: NodeJS.Signals): void {
    this.#member(index).process.kill(name);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  async stop(): Promise<void> {
    await Promise.all(this.#members.map((_, index) => this.kill(index)));
    rmSync(this.#folder, { recursive: true, force: true });
    process.off('exit', this.#killAll);
  }

  #member(index: number): Member {
    const member = this.#members[index];
    if (member === undefined) throw new RangeError(`etcd has no member ${index}`);
    return member;
  }

  #spawn({ name, clientUrl, secureUrl, peerUrl }: Omit<Member, 'process'>, all: string): ChildProcess {
    const { cert, key, authority } = this.certificate ?? {};
    const clientUrls = cert === undefined ? clientUrl : `${clientUrl},${secureUrl}`;
    const options = {
      name,
      'data-dir': join(this.#folder, name),
      'listen-client-urls': clientUrls,
      'advertise-client-urls': clientUrls,
      'listen-peer-urls': peerUrl,
      'initial-advertise-peer-urls': peerUrl,
      'initial-cluster': all,
      logger: 'zap',
      'log-level': 'fatal',
      ...(cert && { 'cert-file': cert, 'key-file': key, 'trusted-ca-file': authority, 'client-cert-auth': true }),
    };
    const words = Object.entries(options).map(([option, value]) => `--${option}=${value}`);
    // A test runner ends a worker whose test has timed out with a signal, and then no exit listener runs.
    const guard = isInstalled('setpriv') ? ['setpriv', '--pdeathsig', 'KILL'] : [];
    const { command = [], times = TIMES } = this.launch;
    const [program = '', ...rest] = [...command, ...guard, 'etcd', ...words, ...times];
    return spawn(program, rest, { stdio: 'ignore' });
  }
}

const memberId = (status: Record<string, unknown>): string => (status.header as { member_id: string }).member_id;

async function ask(url: string, path: string, body: unknown): Promise<Record<string, unknown>> {
  const response = await fetch(url + path, { method: 'POST', body: JSON.stringify(body) });
  return (await response.json()) as Record<string, unknown>;
}

async function isHealthy(url: string): Promise<boolean> {
  try {
    const response = await fetch(`${url}/health`, { signal: AbortSignal.timeout(2_000) });
    return ((await response.json()) as { health?: string }).health === 'true';
  } catch {
    return false; // Not up yet.
  }
}
