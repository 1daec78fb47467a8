/** The pages, narrow links and open loads of the stories about overload. */
import type { Henge, HengeError } from '../../../src/client/index.js';
import { Story } from '../story.js';
import { Bottleneck } from '../world/bottleneck.js';
import { keyInSlot } from '../world/keys.js';
import { SLOTS } from '../world/node.js';

export const PAGE = 'x'.repeat(4_000);
/** A link carries one page in this time. */
export const PAGE_MS = 10;
export const PAGES = Array.from({ length: 600 }, (_, at) => keyInSlot(`page:${at}`, at % SLOTS));
const ROOMY = { memoryBytes: 16 * 2 ** 20, geometry: { regionBytes: 65_536 }, storedBytesMax: 8_192 };

export const pageAt = (at: number): string => PAGES[at % PAGES.length] as string;
export const sleep = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));
export const failuresOf = (outcomes: readonly string[]): string[] => [
  ...new Set(outcomes.filter((one) => one !== 'ok')),
];
export const servedOf = (outcomes: readonly string[]): number => outcomes.filter((one) => one === 'ok').length;

export async function begin(options: Parameters<typeof Story.begin>[0] = { nodes: 1, rf: 1 }): Promise<Story> {
  const story = await Story.begin({ ...ROOMY, ...options });
  await story.call((cache) =>
    cache.setMany(
      PAGES.map((key) => [key, PAGE]),
      { ack: 'all' },
    ),
  );
  await story.wait(2_000);
  return story;
}

export function narrow({ world }: Story, ways: readonly ('in' | 'out')[] = ['in', 'out']): void {
  for (const { name } of world.nodes) {
    for (const way of ways) {
      const bottleneck = new Bottleneck(world.schedule, PAGE.length / PAGE_MS);
      Object.assign(world.network.gate(name, way), { bottleneck, partBytes: 4_500 });
    }
  }
}

/** Makes calls at a fixed rate. Resolves to 'ok' or the error's code for each. */
export async function offer(count: number, pauseMs: number, call: (at: number) => Promise<unknown>): Promise<string[]> {
  const outcomes: Promise<string>[] = [];
  for (let at = 0; at < count; at++) {
    outcomes.push(
      call(at).then(
        () => 'ok',
        ({ code }: HengeError) => code,
      ),
    );
    await sleep(pauseMs);
  }
  return Promise.all(outcomes);
}

export async function run<T>(story: Story, calls: (cache: Henge) => Promise<T>): Promise<T> {
  const { result } = await story.call(calls);
  if (result instanceof Error) throw result;
  return result;
}
