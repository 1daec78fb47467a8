/** The Helm chart under Kubernetes' real controllers, with pods as processes. The tests go on with one release. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { Henge } from '../../src/client/index.js';
import { CHART, Namespace, set } from '../support/chart.js';
import type { RunningPod } from '../support/kubelet.js';
import { hasKubernetes, START_MS_MAX, TestKubernetes } from '../support/kubernetes.js';
import { PodRunner } from '../support/pod-runner.js';

const SMALL = set('image=henge:1', 'settings.memory=32mb', 'settings.workers=1');
const KEYS = Array.from({ length: 2_000 }, (_, at) => `key:${at}`);
const SOON = { timeout: 180_000, interval: 300 };

describe.skipIf(!hasKubernetes)("a release under Kubernetes' controllers", { tags: ['slow'], timeout: 600_000 }, () => {
  let kubernetes: TestKubernetes;
  let namespace: Namespace;
  let pods: PodRunner;

  const pod = (ordinal: number) => pods.running.get(`cache-${ordinal}`) as RunningPod;
  const upgrade = (...values: string[]) =>
    namespace.helm('upgrade', 'cache', CHART, '--reuse-values', ...set(...values));

  async function rolledOut(replicas: number): Promise<void> {
    const read = async () => {
      const path = `/apis/apps/v1/namespaces/${namespace.name}/statefulsets/cache`;
      const { metadata, status } = JSON.parse(await kubernetes.request('GET', path));
      return { ...status, isCurrent: status.observedGeneration === metadata.generation };
    };
    const done = { isCurrent: true, replicas, readyReplicas: replicas, updatedReplicas: replicas };
    await expect.poll(read, SOON).toMatchObject(done);
  }

  function connect(): Promise<Henge> {
    const files = namespace.secrets()['cache-client'] ?? {};
    const tls = { ca: files['ca.crt'], cert: files['tls.crt'], key: files['tls.key'], servername: 'henge' };
    return Henge.connect({ seeds: pod(0).variables.HENGE_SEEDS ?? '', tls, deadlineMs: 20_000, ack: 'quorum' });
  }

  async function countKeys(): Promise<number> {
    await using app = await connect();
    return (await app.getMany(KEYS)).filter(Boolean).length;
  }

  /** Rolls back when the last pod is updated and the one before it is down. */
  async function rollBackHalfway(replicas: number): Promise<void> {
    const down = `cache-${replicas - 2}`;
    pods.heldBack.add(down);
    upgrade('image=henge:2');
    await expect.poll(() => pods.running.has(down), SOON).toBe(false);
    const { log } = pod(replicas - 1);
    namespace.helm('rollback', 'cache');
    await expect.poll(() => log.map(({ event }) => event), SOON).toContain('stop-waits');
    pods.heldBack.clear();
    await rolledOut(replicas);
  }

  /** A hook that waited for another pod would do so for much longer than this waits. */
  async function expectShutdown(begin: () => void): Promise<void> {
    pods.hooks.length = 0;
    begin();
    await expect.poll(() => pods.hooks, SOON).toEqual(['', '']);
  }

  beforeAll(async () => {
    kubernetes = await TestKubernetes.start();
    kubernetes.startControllers();
    namespace = new Namespace(kubernetes, 'rollout');
    namespace.helm('install', 'cache', CHART, ...SMALL);
    pods = new PodRunner(namespace);
  }, 2 * START_MS_MAX);
  afterAll(async () => {
    await pods?.[Symbol.asyncDispose]();
    await kubernetes?.[Symbol.asyncDispose]();
  }, START_MS_MAX);

  it('gets ready, and serves metrics to no local caller without a certificate', async () => {
    await rolledOut(3);
    const { HENGE_TLS_CA: ca, HENGE_TLS_CERT: cert, HENGE_TLS_KEY: key } = pod(0).variables;
    const address = `127.0.0.1:${pod(0).httpPort}/metrics`;
    expect((await fetch(`http://${address}`)).status).toBe(403);
    const words = `--noproxy * --cacert ${ca} --cert ${cert} --key ${key} https://${address}`.split(' ');
    expect(await pod(0).exec('curl', ...words)).toContain('henge_build_info');
  });

  it('refuses another settings.rf, and names the command', () => {
    expect(() => upgrade('settings.rf=3')).toThrow('exec cache-0 -- henge rf 3');
  });

  it('loses no key in a rollback with three pods', async () => {
    {
      await using app = await connect();
      await app.setMany(KEYS.map((key) => [key, 'value']));
    }
    await rollBackHalfway(3);
    expect(await countKeys()).toBe(KEYS.length);
  });

  it('loses no key in a scale-down, nor in a rollback with two pods', async () => {
    upgrade('replicas=2');
    await rolledOut(2);
    await rollBackHalfway(2);
    expect(await countKeys()).toBe(KEYS.length);
    expect(pods.hooks.filter(Boolean)).toEqual([expect.stringMatching(/^cache-2 has left/)]);
  });

  it('stops without waiting or draining in an uninstall, which takes the rights of the pods', () =>
    expectShutdown(() => namespace.helm('uninstall', 'cache')));

  it('stops without waiting or draining when its namespace is deleted', async () => {
    await pods[Symbol.asyncDispose]();
    namespace = new Namespace(kubernetes, 'deleted');
    namespace.helm('install', 'cache', CHART, ...SMALL, ...set('replicas=2'));
    pods = new PodRunner(namespace);
    await rolledOut(2);
    await expectShutdown(() => namespace.kubectl('delete', 'namespace', namespace.name, '--wait=false'));
  });
});
