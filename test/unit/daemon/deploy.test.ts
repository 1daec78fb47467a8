/** Nodes accept the settings in deploy/. */
import { readdirSync, readFileSync } from 'node:fs';
import { extname } from 'node:path';
import { expect, it } from 'vitest';
import { parse, parseAllDocuments } from 'yaml';
import { loadConfig } from '../../../src/daemon/config/config.js';

type Environment = Record<string, string>;

interface Compose {
  readonly services: Record<
    string,
    {
      readonly hostname?: string;
      readonly environment?: Environment;
      readonly ports?: readonly string[];
      readonly depends_on?: object;
    }
  >;
}

interface StatefulSet {
  readonly kind: string;
  readonly spec: { readonly template: { readonly spec: Pod } };
}

interface Pod {
  readonly terminationGracePeriodSeconds: number;
  readonly containers: readonly Container[];
}

interface Container {
  readonly env: readonly { readonly name: string; readonly value?: string }[];
  readonly livenessProbe: object;
}

const CHART = 'helm/henge';

const read = (file: string): string => readFileSync(`deploy/${file}`, 'utf8');

const { services } = parse(read('container/compose.yaml'), { merge: true }) as Compose;
const inCompose = Object.entries(services).flatMap(([service, { hostname, environment = {} }]) =>
  hostname === undefined ? [] : [[service, environment] as const],
);
const objects = parseAllDocuments(read('kubernetes/henge.yaml')).map((document) => document.toJS() as StatefulSet);
const pods = objects.flatMap(({ kind, spec }) => (kind === 'StatefulSet' ? [spec.template.spec] : []));
const containers = pods.flatMap((pod) => pod.containers);
// Kubernetes fills in the variables without a value: the pod's name, address and zone.
const inKubernetes = Object.fromEntries(
  containers.flatMap(({ env }) =>
    env.map(({ name, value = 'henge-0' }) => [name, value.replace('$(POD_IP)', '10.0.0.1')]),
  ),
);

it.each([...inCompose, ['a pod', inKubernetes] as const])('%s has settings that a node accepts', (_, environment) => {
  const { config, sources } = loadConfig({ flags: {}, environment });
  expect(config.listen.port).toBe(7411);
  const taken = Object.values(sources).filter((source) => source !== 'default');
  // HENGE_TLS_NAME is for the `henge` command only.
  expect(taken.length).toBe(Object.keys(environment).filter((name) => name.startsWith('HENGE_')).length - 1);
});

it("the compose file publishes a node's Redis port to this machine only", () => {
  const { config } = loadConfig({ flags: {}, environment: services.a?.environment ?? {} });
  expect(services.a?.ports).toContain(`127.0.0.1:7379:${config.redis?.port}`);
});

it("the compose file publishes a port for Henge's own client to this machine only", () => {
  expect(services.a?.ports).toContain('127.0.0.1:7411:7411');
});

it.each(inCompose)('Compose stops etcd only after %s', (service) => {
  expect(services[service]?.depends_on).toHaveProperty('etcd');
});

it.each(['app.key', 'certs/ca.key', 'henge.p12'])('neither git nor the image takes %s from a clone', (file) => {
  const pattern = `*${extname(file)}`;
  expect(readFileSync('.gitignore', 'utf8').split('\n')).toContain(pattern);
  expect(readFileSync('.dockerignore', 'utf8').split('\n')).toContain(`**/${pattern}`);
});

it.each(['deployment', 'kubernetes'])('each build on the page %s gives the image its commit', (page) => {
  const builds = readFileSync(`docs/operating/${page}.md`, 'utf8').match(/^.*docker (build|compose .*--build).*/gm);
  expect(builds?.filter((line) => !line.includes('HENGE_COMMIT=$(git rev-parse HEAD)'))).toEqual([]);
});

it('the Helm chart uses each of its values', () => {
  const templates = readdirSync(`deploy/${CHART}/templates`)
    .map((file) => read(`${CHART}/templates/${file}`))
    .join('');
  const values = Object.keys(parse(read(`${CHART}/values.yaml`)) as object);
  expect(values.filter((name) => !templates.includes(`.Values.${name}`))).toEqual([]);
});

const HOUR_SECONDS = 3_600;
const graceSeconds = pods[0]?.terminationGracePeriodSeconds ?? 0;

it('a pod has hours to drain or to wait, and its hook knows how long', () => {
  expect(graceSeconds).toBeGreaterThanOrEqual(2 * HOUR_SECONDS);
  expect(inKubernetes.GRACE_SECONDS).toBe(String(graceSeconds));
});

it('the liveness probe spares a node that joins, and ends one that hangs without the grace period of a drain', () => {
  const probe = { httpGet: { path: '/livez' }, terminationGracePeriodSeconds: 90 };
  expect(containers[0]?.livenessProbe).toMatchObject(probe);
});
