import { setImmediate as nextIteration } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { ReplicaWait } from '../../../bench/compare/apps/stores/replica-wait.js';

test('the writes of an event-loop iteration share one WAIT, and later ones avoid its connection', async () => {
  const [sent, done, confirms]: [string[], string[], ((replicas: number) => void)[]] = [[], [], []];
  const writes = new ReplicaWait(
    ['a', 'b'].map((name) => ({
      set: async (key: string) => sent.push(`${name} SET ${key}`),
      wait(replicas: number): Promise<number> {
        sent.push(`${name} WAIT ${replicas}`);
        return new Promise((resolve) => confirms.push(resolve));
      },
    })),
  );
  for (const keys of [['x', 'y'], ['z']]) {
    for (const key of keys) void writes.run((one) => one.set(key)).then(() => done.push(key));
    await nextIteration();
  }
  confirms[0]?.(1);
  await nextIteration();
  expect(sent).toEqual(['a SET x', 'a SET y', 'a WAIT 1', 'b SET z', 'b WAIT 1']);
  expect(done).toEqual(['x', 'y']);
});

test('a write that no replica confirms fails', async () => {
  await expect(new ReplicaWait([{ wait: async () => 0 }]).run(async () => 'OK')).rejects.toThrow('no replica');
});
