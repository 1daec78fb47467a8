/** The Helm chart and the manifests in deploy/, read by helm, kubectl and the API server of Kubernetes. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { cp } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { ROOT } from '../../bench/paths.js';
import { henge } from '../support/command.js';
import { scratch } from '../support/daemon.js';
import { hasKubernetes, run, START_MS_MAX, TestKubernetes } from '../support/kubernetes.js';

const CHART = 'deploy/helm/henge';
const MANIFESTS = join(ROOT, 'deploy/kubernetes');
const WITH_MONITOR = ['--set', 'serviceMonitor=true'];
const WITH_REDIS = ['--set', 'redis=true'];

describe.skipIf(!hasKubernetes)('the Helm chart', () => {
  it('has nothing that helm warns of', () => {
    expect(run('helm', ['lint', '--strict', CHART, ...WITH_MONITOR, ...WITH_REDIS])).toContain(
      '1 chart(s) linted, 0 chart(s) failed',
    );
  });

  // After a change of the chart, `npx vitest run test/integration/kubernetes.test.ts --update` writes the manifests.
  it.each([
    ['henge.yaml', []],
    ['monitor.yaml', WITH_MONITOR],
  ])('gives the manifest %s', async (file, values) => {
    const rendered = run('helm', ['template', 'henge', CHART, '--show-only', `templates/${file}`, ...values]);
    await expect(rendered).toMatchFileSnapshot(join(MANIFESTS, file));
  });

  it('passes large numbers on as they are', () => {
    const rendered = run('helm', ['template', 'henge', CHART, '--set-json', 'settings.maxConnections=1000000']);
    expect(rendered).toContain('{ name: HENGE_MAX_CONNECTIONS, value: !!str 1000000 }');
  });
});

describe.skipIf(!hasKubernetes)('the API server of Kubernetes', () => {
  const folder = scratch();
  let kubernetes: TestKubernetes;

  beforeAll(async () => {
    kubernetes = await TestKubernetes.start();
  }, 2 * START_MS_MAX);
  afterAll(async () => {
    await kubernetes?.[Symbol.asyncDispose]();
    folder[Symbol.dispose]();
  });

  it('accepts the manifests', async () => {
    await cp(MANIFESTS, folder.path, { recursive: true });
    const identity = join(folder.path, 'identity');
    mkdirSync(identity, { recursive: true });
    writeFileSync(join(identity, 'secret'), 'secret');
    await henge(['cert', 'node', '--dir', identity]);
    // The server warns of fields that it does not know.
    const created = kubernetes.run('kubectl', 'apply', '--validate=strict', '--kustomize', folder.path);
    expect(created).toContain('statefulset.apps/henge created');
  });

  it('accepts the chart', () => {
    const place = ['--namespace', 'cache', '--create-namespace'];
    const installed = kubernetes.run('helm', 'install', 'cache', CHART, ...place, ...WITH_REDIS);
    expect(installed).toContain('STATUS: deployed');
    expect(kubernetes.run('kubectl', 'get', 'service/cache-redis', '--namespace=cache')).toMatch(/10\.96\..* 6379/);
    // Pods that stop ask for the number of replicas.
    const account = 'system:serviceaccount:cache:cache';
    const question = ['get', 'statefulsets.apps/cache', '--subresource=scale', '--namespace=cache', `--as=${account}`];
    expect(kubernetes.run('kubectl', 'auth', 'can-i', ...question)).toBe('yes\n');
  });
});
