/** The name of a node whose container is made anew, and so has another host name. */
import { cpSync, mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, describe, expect, onTestFinished, test } from 'vitest';
import { henge } from '../../rig/command.js';
import { scratch } from '../../rig/folders.js';
import { type ContainerOptions, hasNamespaces, NO_NAMESPACES, SmallContainer } from '../support/small-container.js';

/** Up to 0.6.0 a node took its container's id, and wrote no name to the volume. */
const AS_RELEASED = { environment: { HENGE_IN_CONTAINER: 'false' } };

let folder: string;
let volume: string;

beforeEach(({ skip }) => {
  skip(!hasNamespaces, NO_NAMESPACES);
  const made = scratch();
  [folder, volume] = [made.path, join(made.path, 'volume')];
  onTestFinished(() => made[Symbol.dispose]());
});

function run(options: ContainerOptions = {}): SmallContainer {
  const container = new SmallContainer(folder, { volume, ...options });
  onTestFinished(() => container.kill());
  return container;
}

async function runAndStop(options: ContainerOptions = {}): Promise<unknown> {
  const container = run(options);
  const name = await container.name();
  await henge(['set', 'greeting', 'hello', '--seeds', container.address]);
  await container.stop();
  return name;
}

const greetingAt = async ({ address }: SmallContainer): Promise<string> =>
  (await henge(['get', 'greeting', '--seeds', address])).stdout.trim();

describe('a recreated container', () => {
  test('is the same node after a kill, and serves', async () => {
    const first = run();
    expect(await first.name()).toBe(first.hostname);
    await first.kill();

    const second = run();

    expect(await second.name()).toBe(first.hostname);
    expect(await henge(['set', 'k', 'v', '--seeds', second.address])).toMatchObject({ status: 0 });
  });

  test('is the only member of a registry that a release wrote', async () => {
    const name = await runAndStop(AS_RELEASED);
    expect(await run().name()).toBe(name);
  });

  test('has the name and the items of an arena that a release wrote', async () => {
    const words = [`--arena=${folder}/home/arena`, `--registry=dir:${folder}/registry`];
    const name = await runAndStop({ ...AS_RELEASED, words });

    const second = run({ words });

    expect(await second.name()).toBe(name);
    expect(await greetingAt(second)).toBe('hello');
  });

  test('keeps its name on the volume of its arena, if that is its only one', { tags: ['slow'] }, async () => {
    const setUp = 'mount --bind "$OWN/../data" "$OWN/../data"; mount -t tmpfs tmpfs "$HOME"';
    const options = { setUp, words: [`--arena=${folder}/data/arena`, `--registry=dir:${folder}/registry`] };
    mkdirSync(join(folder, 'data'));
    const name = await runAndStop(options);
    expect(await run(options).name()).toBe(name);

    cpSync(join(folder, 'data'), join(folder, 'copy'), { recursive: true });
    const copy = run({ ...options, setUp: setUp.replace('data', 'copy') });
    expect(await copy.refusal()).toContain(`is a copy from the volume of node ${name}`);
  });

  test('takes a name or a host name that the user chose', async () => {
    await runAndStop();
    const elsewhere = (name: string): string[] => [`--registry=dir:${folder}/${name}`];
    expect(await run({ words: ['--name=given', ...elsewhere('one')] }).name()).toBe('given');
    expect(await run({ hostname: 'aabbccddeeff', words: elsewhere('two') }).name()).toBe('aabbccddeeff');
  });
});

test('a copy of a volume is refused, and replaces its node only with --name', async () => {
  const name = await runAndStop();
  const copy = join(folder, 'copy');
  cpSync(volume, copy, { recursive: true, preserveTimestamps: true });

  const refusal = await run({ volume: copy }).refusal();

  expect(refusal).toMatch(new RegExp(`^2 .* is a copy from the volume of node ${name}.*--name ${name}.*empty volume`));
  expect(await run({ volume: copy, words: [`--name=${name}`] }).name()).toBe(name);
});

test('a copy of a volume without a registry or an arena is a new node', { tags: ['slow'] }, async () => {
  const words = [`--registry=dir:${folder}/registry`];
  await run({ words }).ready();
  cpSync(volume, join(folder, 'copy'), { recursive: true, preserveTimestamps: true });
  const copy = run({ words, volume: join(folder, 'copy') });
  expect(await copy.name()).toBe(copy.hostname);
});

test('a node starts with a read-only volume, and warns that its name will not last', { tags: ['slow'] }, async () => {
  const node = run({ words: [`--registry=dir:${folder}/registry`], setUp: 'mount -o remount,bind,ro "$HOME"' });
  expect(await node.name()).toBe(node.hostname);
  expect(node.log).toContainEqual(expect.objectContaining({ level: 'warn', msg: expect.stringContaining('--name') }));
});

test('containers that share a volume are different nodes', async () => {
  const first = run();
  await first.ready();
  const second = run();
  expect([await first.name(), await second.name()]).toEqual([first.hostname, second.hostname]);
  await second.kill();
  expect(await run().name()).toBe(second.hostname);
});

test('a node of a release keeps its name while it runs on the same volume', { tags: ['slow'] }, async () => {
  await run(AS_RELEASED).ready();
  const second = run();
  expect(await second.name()).toBe(second.hostname);
});

test('a second container does not get the arena of one that runs', { tags: ['slow'] }, async () => {
  const words = [`--arena=${folder}/home/arena`];
  const name = await run({ words }).name();
  expect(await run({ words }).refusal()).toMatch(new RegExp(`^2 .*node ${name}, which runs in another container`));
});
