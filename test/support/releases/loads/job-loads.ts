/** Jobs that write several times what a thin link carries. */
import { noise } from '../stock.js';
import { type Load, STOCKED } from './load.js';

const VALUE = noise('job', 20_000);
/** For each of the load's keys, whose hash tag they share. */
const ITEMS = 200;

const itemOf = (key: string, item: number) => `${key}:${item}`;

/** About 80 Mbit/s. */
export const JOB: Load = {
  name: 'job',
  isOverload: true,
  isEven: true,
  callsPerStep: 50,
  async prepare({ client, name }) {
    const cache = client.namespace(name);
    return { set: (key, draw) => cache.set(itemOf(key, Math.floor(draw * ITEMS)), VALUE) };
  },
};

/** About 40 Mbit/s through one node, on all slots. Its 48 MB are stored beforehand, so a join has to move them. */
export const FORWARDED_JOB: Load = {
  name: 'forwarded-job',
  options: { forward: 'always' },
  isOverload: true,
  callsPerStep: 25,
  async prepare({ client, name, keys }) {
    const cache = client.namespace(name);
    for (const at of keys.keys()) {
      const items = Array.from({ length: ITEMS }, (_, item) => [String(at * ITEMS + item), VALUE] as const);
      await cache.setMany(items, STOCKED);
    }
    return { set: (_, draw) => cache.set(String(Math.floor(draw * keys.length * ITEMS)), VALUE) };
  },
};
