/**
 * Runs the folders of `henge init` in network namespaces: under systemd as docs/operating/deployment.md says, and by
 * hand.
 */
import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { scratch } from '../../rig/folders.js';
import { ROOT } from '../../rig/paths.js';
import { isEtcdInstalled } from '../support/etcd.js';
import { TestMachines } from '../support/machines.js';
import { mayPartition } from '../support/network.js';
import { blocksOf, environmentIn, OWN } from '../support/printed-commands.js';
import { maySystemd, TestSystemd } from '../support/systemd.js';

const SLOW = { timeout: 300_000, tags: ['slow'] };
const POLL_TIMEOUT = { timeout: 90_000, interval: 1_000 };
const mayRun = mayPartition && isEtcdInstalled;
const hasEtcdctl = spawnSync('etcdctl', ['version']).status === 0;
if (!hasEtcdctl) console.warn('skipped: henge init under systemd, because etcdctl is not installed (etcd-client)');

const commandsOf = (section: string) =>
  blocksOf('docs/operating/deployment.md', section)[0]?.map(({ text }) => text) ?? [];

/** A shell on the operator's machine, which remembers the variables that `.` has read. */
class Operator {
  readonly #prelude: string[];

  constructor(
    private readonly machines: TestMachines,
    private readonly host: string,
    ...prelude: readonly string[]
  ) {
    this.#prelude = [...prelude];
  }

  run(line: string, host = this.host) {
    return this.machines.run(host, [...this.#prelude, line].join('\n'));
  }

  /** Runs lines that must succeed, and returns the output of the last. `henge status` may take some attempts. */
  async follow(...lines: readonly string[]): Promise<string> {
    let printed = '';
    for (const line of lines) {
      if (line.startsWith('. ')) this.#prelude.push(line);
      else if (line === 'henge status') await this.eventually(line);
      else {
        const { status, text } = await this.run(line);
        expect(status, `${line}\n${text}`).toBe(0);
        printed = text;
      }
    }
    return printed;
  }

  async eventually(line: string): Promise<void> {
    await expect.poll(() => this.run(line), POLL_TIMEOUT).toEqual({ status: 0, text: expect.any(String) });
  }

  async awaitMembers(names: string): Promise<void> {
    const members = async () => {
      const { status, text } = await this.run('henge status --json');
      if (status !== 0) return text;
      const { nodes } = JSON.parse(text) as { nodes: { name: string; state: string }[] };
      return nodes.map(({ name, state }) => `${name} ${state}`);
    };
    await expect.poll(members, POLL_TIMEOUT).toEqual([...names].map((name) => `${name} in`));
  }
}

/** Calls from machine a itself, since etcd's peer port also compares the caller's address with its certificate. */
async function expectStrangersRefused(operator: Operator, address: string): Promise<void> {
  const host = address.includes(':') ? `[${address}]` : address;
  const refusal = async (line: string) => {
    const { status, text } = await operator.run(line, address);
    expect(status, `${line}\n${text}`).not.toBe(0);
    return text;
  };
  const get = 'henge get greeting --deadline 10s';
  expect(await refusal(`${get} --url henges://${host}`)).toMatch(/password/);
  expect(await refusal(`${get} --url henges://app:wrong@${host}`)).toMatch(/password is wrong/);
  expect(await refusal(`HENGE_TLS_CA= ${get}`)).toMatch(/certificate/);

  await operator.follow('henge cert --client app --dir henge-cluster');
  for (const url of [`https://${host}:2379/version`, `https://${host}:2380/members`]) {
    const curl = `curl --silent --show-error --fail --globoff --http1.1 --cacert henge-cluster/ca.crt '${url}'`;
    const withPair = (name: string) => `${curl} --cert henge-cluster/${name}.crt --key henge-cluster/${name}.key`;
    expect(await operator.run(withPair('a/node'), address)).toMatchObject({ status: 0 });
    await refusal(curl);
    await refusal(withPair('app'));
  }
}

const KEYS = ['greeting', 'one', 'two', 'three'];
const forKeys = (command: string): string => `for key in ${KEYS.join(' ')}; do ${command} --deadline 10s || exit; done`;
const WRITE_KEYS = forKeys('henge set $key $key');
const READ_KEYS = forKeys('henge get $key');

test.skipIf(!mayRun || !maySystemd || !hasEtcdctl)(
  'six commands give three secured nodes under systemd, which outlive a machine and take new ones',
  SLOW,
  async () => {
    const hosts = [1, 2, 3, 4, 5].map((last) => `10.0.0.${last}`);
    using folder = scratch();
    await using machines = await TestMachines.open(folder.path, environmentIn(folder.path), OWN, ...hosts);
    await using running = new RequestRouter(machines);
    const operator = new Operator(machines, OWN);

    await running.boot(...hosts);
    expect(commandsOf('Three machines')).toHaveLength(6);
    await operator.follow(...commandsOf('Three machines'));
    await operator.awaitMembers('abc');
    await operator.follow(`source henge-cluster/app.env; ${WRITE_KEYS}`);
    await expectStrangersRefused(operator, '10.0.0.1');
    const first = running.at('10.0.0.1');
    expect(first.run('systemd-analyze verify /etc/systemd/system/henge*.service')).toBe('');
    expect(first.run('systemctl is-enabled henge henge-etcd')).toBe('enabled\nenabled');
    expect(first.run('stat -c "%a %U" /etc/henge/secret /etc/henge/node.key')).toBe('600 henge\n600 henge');
    expect((await operator.run('henge-cluster/b/install.sh root@10.0.0.1')).text).toContain('has the node a, not b');

    const pids = () => first.run('systemctl show --property=MainPID henge henge-etcd');
    const before = pids();
    await operator.follow(...commandsOf('Changing users, settings and certificates'));
    expect(first.run('henge user list --file /etc/henge/users.json')).toContain('shop');
    expect(pids()).toBe(before);

    await running.at('10.0.0.3')[Symbol.asyncDispose]();
    await operator.eventually(READ_KEYS);
    expect(await operator.follow(READ_KEYS)).toBe(KEYS.join(''));
    await operator.eventually(WRITE_KEYS);

    const { steps } = JSON.parse(await operator.follow(`${commandsOf('Replacing a machine')} --json`));
    for (const step of steps as string[]) {
      if (step.startsWith('henge status')) await operator.awaitMembers('abe');
      else await operator.follow(step);
    }
    await operator.follow('etcdctl endpoint health');

    await operator.follow(...commandsOf('Adding a machine'));
    await operator.awaitMembers('abde');
    expect(await operator.follow(READ_KEYS)).toBe(KEYS.join(''));
  },
);

/** The commands in a section of the runbooks, in blocks and in the text. */
function runbook(section: string): string[] {
  const [, rest = ''] = readFileSync(join(ROOT, 'docs/operating/runbooks.md'), 'utf8').split(`# ${section}\n`);
  const commands = rest.split('\n##')[0]?.match(/(?<=^|`)(henge|systemctl|--tls-ca) [^`#\n]*[^`#\s]/gm) ?? [];
  expect(commands, section).not.toEqual([]);
  return commands;
}

test.skipIf(!mayRun || !maySystemd)('the runbooks work as printed on the machines', SLOW, async () => {
  const hosts = { a: '10.0.0.1', b: '10.0.0.2', c: '10.0.0.3' };
  const names = ['a', 'b', 'c'] as const;
  using folder = scratch();
  await using machines = await TestMachines.open(folder.path, environmentIn(folder.path), OWN, ...Object.values(hosts));
  await using running = new RequestRouter(machines);
  await running.boot(...Object.values(hosts));
  const operator = new Operator(machines, OWN);
  const on = (name: keyof typeof hosts, line = 'false') => `ssh root@${hosts[name]} '${line}'`;
  const install = (name: keyof typeof hosts) => `henge-cluster/${name}/install.sh root@${hosts[name]}`;
  const [init, ...steps] = commandsOf('Three machines');
  await operator.follow(`${init} --memory 32mb --workers 1`);

  await operator.follow(`echo 'quota-file: $CONFIG_DIR/more/our quotas.yaml' | tee -a henge-cluster/?/henge.yaml`);
  const missing = expect.stringContaining('/etc/henge/more/our quotas.yaml, which this machine lacks');
  expect(await operator.run(install('a'))).toEqual({ status: 1, text: missing });
  await operator.follow(on('a', 'test ! -e /etc/henge'), 'mkdir more');
  writeFileSync(join(folder.path, 'more/our quotas.yaml'), 'quotas: [{ prefix: "shop:", min: 10% }]');
  await operator.follow(...names.map((name) => `ln -s ../../more henge-cluster/${name}`), ...steps);
  await operator.awaitMembers('abc');
  await operator.eventually(on('b', 'henge quota list | grep shop:'));
  await operator.follow(WRITE_KEYS);

  const checkup = on('a', runbook('Runbooks')[0]);
  expect(await operator.follow(checkup)).toMatch(/registry answers.*etcd:https.*all nodes answer/s);
  const stranger = await operator.run(on('a', 'runuser -u nobody -- henge status'));
  expect(stranger).toEqual({ status: 1, text: expect.stringContaining('run the command as root') });

  // The nodes restart all at once, in the first round of a new secret.
  await operator.follow('henge secret rotate henge-cluster/secret');
  await operator.follow(...names.map((name) => `${on(name, 'cat >/etc/henge/secret')} <henge-cluster/secret`));
  const [restart = ''] = runbook('Rolling restarts');
  await Promise.all(names.map((name) => operator.follow(on(name, restart.replace(' a ', ` ${name} `)))));
  await operator.awaitMembers('abc');
  expect(await operator.follow(READ_KEYS)).toBe(KEYS.join(''));
  expect(await operator.follow(checkup)).not.toContain('answers only through');

  const losses = runbook('Writes were lost').filter((line) => line.startsWith('henge losses'));
  await operator.follow(...losses.map((line) => on('b', line)));

  for (const line of runbook('The registry was lost').filter((each) => each.startsWith('systemctl'))) {
    await Promise.all(names.map((name) => operator.follow(on(name, line))));
  }
  await operator.eventually(names.map((name) => on(name, 'journalctl -u henge | grep restored')).join(' || '));
  await operator.awaitMembers('abc');

  await operator.follow(on('c', 'systemctl stop henge'));
  expect(await operator.follow(on('c', 'henge prepare-stop c'))).toContain('may stop');
  await running.at(hosts.c)[Symbol.asyncDispose]();
  await operator.follow(on('a', runbook('A machine died')[0]));
  await operator.awaitMembers('ab');
  expect(await operator.follow(READ_KEYS)).toBe(KEYS.join(''));

  const [stop, move = '', ...others] = runbook('Moving to another registry');
  const registries = 'etcd:https://10.0.0.1:2379 etcd:https://10.0.0.1:2379/other';
  const line = `${move.replace(/dir:\S+ \S+/, registries)} ${others.at(-1)}`;
  expect(await operator.follow(on('a', stop), on('b', stop), on('a', line))).toContain('has moved');
});

test.skipIf(!mayRun || !maySystemd)('one node grows to three machines, and keeps its items', SLOW, async () => {
  const hosts = ['10.0.0.1', '10.0.0.2', '10.0.0.3'];
  using folder = scratch();
  await using machines = await TestMachines.open(folder.path, environmentIn(folder.path), OWN, ...hosts);
  await using running = new RequestRouter(machines);
  await running.boot(...hosts);
  const first = running.at('10.0.0.1');
  const settings = 'name: a\nmemory: 64mb\narena: /var/lib/henge/arena\n';
  first.run('useradd --system henge; mkdir /etc/henge; cat >/etc/henge/henge.yaml', Buffer.from(settings));
  first.run('cp /opt/henge/deploy/henge.service /etc/systemd/system; systemctl daemon-reload; systemctl start henge');
  await expect.poll(() => first.run(`${WRITE_KEYS}; echo $?`), POLL_TIMEOUT).toMatch(/\n0$/);

  // Only the operator's machine has an ssh, so it gets a copy of the folder, and runs the lines that need one.
  const operator = new Operator(machines, OWN);
  for (const line of commandsOf('From one node to three machines')) {
    if (line.includes('root@')) await operator.follow(line);
    else expect(first.run(`cd /root; ${line} 2>&1; echo $?`), line).toMatch(/(^|\n)0$/);
    if (line.startsWith('henge init'))
      await operator.follow('ssh root@10.0.0.1 "tar -cC /root henge-cluster" | tar -x');
  }

  // The paths in admin.env follow the folder.
  await operator.follow('henge init', '. henge-cluster/admin.env');
  await operator.awaitMembers('abc');
  expect(await operator.follow(READ_KEYS)).toBe(KEYS.join(''));
});

test.skipIf(!mayRun)('copied folders run by hand, with IPv6 and a host name, and outlive a machine', SLOW, async () => {
  const hosts = { a: 'fd00::1', b: 'fd00::2', c: 'fd00::3' };
  using folder = scratch();
  await using machines = await TestMachines.open(
    folder.path,
    environmentIn(folder.path),
    'fd00::9',
    ...Object.values(hosts),
  );
  writeFileSync(join(folder.path, 'hosts'), '127.0.0.1 localhost\nfd00::3 c.example.test\n');
  // Each line has mounts of its own.
  const withNames = `mount --bind ${folder.path}/hosts /etc/hosts`;
  const operator = new Operator(machines, 'fd00::9', withNames);

  await operator.follow('henge init a=fd00::1 b=[fd00::2]:7500 c=c.example.test --memory 32mb --workers 1 --redis');
  const started = Object.entries(hosts).map(([name, host]) => {
    const copy = `cp -r henge-cluster/${name} "copy of ${name}"`;
    const etcd = `(cd "copy of ${name}" && etcd --config-file etcd.yaml)`;
    const node = `henge serve --config "copy of ${name}/henge.yaml"`;
    return machines.start(host, `exec >${name}.log 2>&1; ${withNames}; ${copy}; ${etcd} & ${node}`);
  });
  await operator.follow('. henge-cluster/admin.env');
  await operator.awaitMembers('abc');
  await operator.follow(WRITE_KEYS);
  await expectStrangersRefused(operator, 'fd00::1');

  await Promise.all(started.slice(0, 1).map((child) => machines.kill(child)));
  await operator.eventually(READ_KEYS);
  expect(await operator.follow(READ_KEYS)).toBe(KEYS.join(''));
  await operator.eventually(WRITE_KEYS);
});

/** Machines with systemd and etcd. The operator's `ssh` is a script that enters the namespaces of its destination. */
class RequestRouter implements AsyncDisposable {
  readonly #systems = new Map<string, TestSystemd>();

  constructor(private readonly machines: TestMachines) {}

  async boot(...hosts: readonly string[]): Promise<void> {
    // The command in PATH may be a script that starts the unpacked program.
    const unpacked = join(ROOT, 'node_modules/.cache/debian/etcd-server/usr/bin/etcd');
    const etcd = readFileSync(existsSync(unpacked) ? unpacked : execFileSync('which', ['etcd']).toString().trim());
    for (const host of hosts) {
      this.#systems.set(host, await TestSystemd.boot(this.machines.at(host)));
      this.at(host).run('cat >/usr/local/bin/etcd; chmod 755 /usr/local/bin/etcd', etcd);
    }
    const cases = hosts.map((host) => `root@${host}) exec ${this.at(host).entry.join(' ')} env -i sh -lc "$2" ;;`);
    const script = ['#!/bin/sh', 'case $1 in', ...cases, 'esac', 'exit 255', ''].join('\n');
    writeFileSync(join(this.machines.folder, 'bin/ssh'), script, { mode: 0o755 });
  }

  at(host: string): TestSystemd {
    return this.#systems.get(host) as TestSystemd;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([...this.#systems.values()].map((system) => system[Symbol.asyncDispose]()));
  }
}
