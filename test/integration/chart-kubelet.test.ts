/** The Helm chart and the real image under a kubelet, by the manual's commands for one small machine. */
// @module-tag slow
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { BUILD_MS_MAX, buildHenge, commandsIn, obstacleToEngine } from '../support/engine-image.js';
import { KUBELET_PROGRAMS, KubeletMachine } from '../support/kubelet-machine.js';

const TEST_MS_MAX = 900_000;
const PATIENT = { timeout: 180_000, interval: 1_000 };
const ROLLED_OUT = 'kubectl rollout status statefulset/henge --timeout 10m';

/** The app has the chart's client certificate. Without the cluster's DNS, its seeds are the pods' addresses. */
const OF_APP = [
  `for file in ca.crt tls.crt tls.key; do
     kubectl get secret henge-client --output "go-template={{index .data \\"$file\\" | base64decode}}" >~/$file
   done`,
  'export HENGE_TLS_CA=~/ca.crt HENGE_TLS_CERT=~/tls.crt HENGE_TLS_KEY=~/tls.key HENGE_TLS_NAME=henge',
  `seeds=$(kubectl get pods --output 'jsonpath={range .items[*]}{.status.podIP}:7411,{end}')`,
  'export HENGE_SEEDS=$(echo "$seeds" | sed "s/,$//")',
];

const obstacle = obstacleToEngine(...KUBELET_PROGRAMS);
if (obstacle !== undefined) console.warn(`skipped: the chart under a kubelet, because ${obstacle}`);

describe.skipIf(obstacle !== undefined)('the chart under a kubelet', { timeout: TEST_MS_MAX, shuffle: false }, () => {
  let machine: KubeletMachine;
  const run = (...lines: readonly string[]): Promise<string> => machine.terminal.run(...lines);
  const ofPods = async (field: string): Promise<string[]> =>
    (await run(`kubectl get pods --output 'jsonpath={.items[*].${field}}'`)).split(' ');

  async function untilWhole(): Promise<void> {
    await run(ROLLED_OUT);
    const status = async (): Promise<unknown> => JSON.parse(await run('kubectl exec henge-0 -- henge status --json'));
    const nodes = [0, 1, 2].map((ordinal) => ({ name: `henge-${ordinal}`, isAnswering: true }));
    await expect.poll(status, PATIENT).toMatchObject({ nodes, underReplicatedSlots: 0 });
    await run('kubectl exec henge-0 -- henge rebalance');
  }

  beforeAll(async () => {
    await buildHenge();
    machine = await KubeletMachine.start();
  }, BUILD_MS_MAX);

  afterAll(() => machine?.[Symbol.asyncDispose](), TEST_MS_MAX);

  test('runs three nodes on one small machine, and serves an app', async () => {
    await run(...commandsIn('kubernetes.md', 'small.yaml'), 'kubectl config set-context --current --namespace henge');
    await untilWhole();
    expect(await run(...OF_APP, 'henge set greeting hello', 'henge get greeting')).toMatch(/hello$/);
  });

  test("a pod's doctor finds enough memory", async () => {
    expect(await run('kubectl exec henge-0 -- henge doctor')).toMatch(/^ok +--memory 128 MiB/m);
  });

  test("a pod's process 1 is an init, which passes on an early SIGTERM", async () => {
    expect(await run('kubectl exec henge-0 -- cat /proc/1/comm')).toBe('tini');
  });

  test('a rolling restart replaces every pod, and fails and loses no write', async () => {
    const before = await ofPods('metadata.uid');

    const writes = await machine.terminal.writeDuring(OF_APP, async () => {
      await run('kubectl rollout restart statefulset/henge');
      await untilWhole();
    });

    expect(writes).toMatchObject({ failures: [], lost: [] });
    expect((await ofPods('metadata.uid')).filter((uid) => before.includes(uid))).toEqual([]);
    expect(await ofPods('status.containerStatuses[0].restartCount')).toEqual(['0', '0', '0']);
  });
});
