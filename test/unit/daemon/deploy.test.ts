/** Nodes accept the settings in deploy/. */
import { readdirSync, readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { parse, parseAllDocuments } from 'yaml';
import { loadConfig } from '../../../src/daemon/config/config.js';

type Environment = Record<string, string>;

interface Compose {
  readonly services: Record<
    string,
    { readonly hostname?: string; readonly environment?: Environment; readonly ports?: readonly string[] }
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
