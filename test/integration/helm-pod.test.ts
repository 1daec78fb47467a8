/** What the Helm chart puts into a pod: its settings and its hook, tried on real nodes. */
import { spawnSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { networkInterfaces } from 'node:os';
import { join } from 'node:path';
import { runInNewContext } from 'node:vm';
import { describe, expect, it } from 'vitest';
import { parseAllDocuments } from 'yaml';
import { freePort } from '../../bench/targets/process.js';
import { userWith, writeUsers } from '../../src/daemon/auth/users.js';
import { loadConfig } from '../../src/daemon/config/config.js';
import { TestCluster } from '../support/cluster.js';
import { henge } from '../support/command.js';
import { scratch, TestDaemon } from '../support/daemon.js';
import { hasKubernetes, run } from '../support/kubernetes.js';

interface Pod {
  readonly topologySpreadConstraints: readonly object[];
  readonly volumes: readonly object[];
  readonly containers: readonly [Container];
}

interface Container {
  readonly command: readonly [string, ...string[]];
  readonly env: readonly { readonly name: string; readonly value?: string }[];
  readonly ports: readonly object[];
  readonly volumeMounts: readonly object[];
  readonly lifecycle: { readonly preStop: { readonly exec: { readonly command: readonly string[] } } };
}

const render = (...values: readonly string[]): string =>
  run('helm', ['template', 'henge', 'deploy/helm/henge', ...values.map((value) => `--set=${value}`)]);

function podWith(...values: readonly string[]) {
  const objects = parseAllDocuments(render(...values)).map((document) => document.toJS());
  const pod: Pod = objects.find(({ kind }) => kind === 'StatefulSet').spec.template.spec;
  const [container] = pod.containers;
  return { ...pod, ...container, variables: Object.fromEntries(container.env.map(({ name, value }) => [name, value])) };
}

/** Runs a pod's hook after a scale-down to no more than its ordinal, and returns the first command that it starts. */
function commandOfHook(hook: string, env: Record<string, string>) {
  return new Promise<{ words: string[]; env: Record<string, string> }>((resolve) => {
    const scale = { toArray: async () => [Buffer.from('{ "spec": { "replicas": 1 } }')] };
    const replaced: Record<string, object> = {
      'node:https': { get: (_url: string, _options: object, respond: (response: object) => void) => respond(scale) },
      'node:fs': { readFileSync: (file: string) => (file.startsWith('/var/run/') ? '' : readFileSync(file, 'utf8')) },
      'node:child_process': {
        spawnSync: (_program: string, words: string[], options: { env: Record<string, string> }) => {
          resolve({ words, env: options.env });
          return { status: 0 };
        },
      },
    };
    const require = (name: string): unknown => replaced[name] ?? createRequire(import.meta.url)(name);
    runInNewContext(hook, { require, process: { env }, Buffer, AbortSignal });
  });
}

describe.skipIf(!hasKubernetes)('a pod of the Helm chart', () => {
  it('is spread over those machines only whose taints it tolerates', () => {
    const honours = { nodeTaintsPolicy: 'Honor' };
    expect(podWith().topologySpreadConstraints).toMatchObject([honours, honours]);
  });

  it('takes its machine as its zone if it has no zone label, or is told to', () => {
    using folder = scratch();
    writeFileSync(join(folder.path, 'henge'), '#!/bin/sh\necho "$1 in $HENGE_ZONE"\n', { mode: 0o755 });
    const startedWith = (label: string, ...values: readonly string[]): string => {
      const { command, variables } = podWith(...values);
      const zone = 'HENGE_ZONE' in variables && { HENGE_ZONE: label };
      const env = { PATH: `${folder.path}:${process.env.PATH}`, MACHINE: 'machine-1', ...zone };
      return spawnSync(command[0], command.slice(1), { env, encoding: 'utf8' }).stdout;
    };
    expect(startedWith('west')).toBe('serve in west\n');
    expect(startedWith('')).toBe('serve in machine-1\n');
    expect(startedWith('west', 'failureDomain=machine')).toBe('serve in machine-1\n');
    expect(() => render('failureDomain=rack')).toThrow('failureDomain must be zone or machine, not rack');
  });

  it("uses cert-manager's Secret, and so does Prometheus", () => {
    const { variables, volumes, volumeMounts } = podWith('tlsSecret=issued');
    expect(variables).toMatchObject({
      HENGE_SECRET_FILE: '/identity/secret',
      HENGE_TLS_CA: '/tls/ca.crt',
      HENGE_TLS_CERT: '/tls/tls.crt',
      HENGE_TLS_KEY: '/tls/tls.key',
    });
    expect(volumes[1]).toMatchObject({ name: 'tls', secret: { secretName: 'issued' } });
    expect(volumeMounts[1]).toMatchObject({ name: 'tls', mountPath: '/tls' });
    const rendered = render('tlsSecret=issued', 'serviceMonitor=true', 'monitorLogin=login');
    expect(rendered).toContain('keySecret: { name: issued, key: tls.key }');
    expect(rendered).toContain('password: { name: login, key: password }');
  });

  it('serves Redis clients only if it is told to, with settings that a node accepts', () => {
    expect(render()).not.toMatch(/redis/i);
    const { variables, ports } = podWith('redis=true');
    expect(ports).toContainEqual({ name: 'redis', containerPort: 6379 });
    // Kubernetes adds such variables for the Service henge-redis.
    const added = { HENGE_REDIS_PORT: 'tcp://10.96.0.7:6379', HENGE_REDIS_SERVICE_HOST: '10.96.0.7' };
    const { config } = loadConfig({ flags: { memory: '32mb' }, environment: { ...variables, ...added } });
    expect(config.redis).toEqual({ host: '::', port: 6379 });
  });

  it('answers over IPv6 and IPv4', { timeout: 30_000 }, async ({ skip }) => {
    skip(!networkInterfaces().lo?.some(({ family }) => family === 'IPv6'), 'loopback has no IPv6 address');
    using folder = scratch();
    const { HENGE_LISTEN = '', HENGE_HTTP = '' } = podWith().variables;
    const [data, http] = [await freePort(), await freePort()];
    const words = [
      `--listen=${HENGE_LISTEN.replace('7411', String(data))}`,
      `--http=${HENGE_HTTP.replace('7480', String(http))}`,
      `--advertise=[::1]:${data}`,
      `--advertise-http=[::1]:${http}`,
    ];
    await using _node = await TestDaemon.start(folder.path, '--workers=1', '--insecure', ...words);
    for (const host of ['[::1]', '127.0.0.1']) {
      expect((await fetch(`http://${host}:${http}/livez`)).status).toBe(200);
      expect(await henge(['status', `--seeds=${host}:${data}`, '--deadline=5s'])).toMatchObject({ status: 0 });
    }
  });

  it('drains its node at a scale-down although the cluster has users', { timeout: 60_000 }, async () => {
    using folder = scratch();
    const [users, secret] = [join(folder.path, 'users.json'), join(folder.path, 'secret')];
    writeUsers(users, { app: userWith('password', { roles: ['read'], prefixes: [''] }) });
    writeFileSync(secret, 'the secret of this cluster\n', { mode: 0o600 });
    await using cluster = await TestCluster.start('a', '--workers=1', `--users=${users}`, `--secret-file=${secret}`);
    const leaving = await cluster.startNode('henge-1');
    await cluster.node('a').event('member-joined');

    const hook = podWith().lifecycle.preStop.exec.command.at(-1) ?? '';
    const variables = { HENGE_NAME: 'henge-1', HENGE_USERS: users, HENGE_SECRET_FILE: secret };
    const { words, env } = await commandOfHook(hook, variables);
    const { stdout, stderr } = await henge([...words, `--seeds=${leaving.address}`, '--deadline=5s'], env);
    expect(stdout + stderr).toContain('henge-1 has left');
  });
});
