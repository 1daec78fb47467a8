/**
 * Uses a build's `henge/next` as Next.js would: `node next-entries.mjs ADAPTER SERVER_FOLDER write|read`. HENGE_SEEDS
 * names the cluster. `write` stores entries of every kind and invalidates one; `read` prints what it finds, as JSON.
 */
import { createRequire } from 'node:module';

const [adapter, serverDistDir, action] = process.argv.slice(2);
const loaded = createRequire(import.meta.url)(adapter);
const Handler = loaded.default ?? loaded;
const request = () => new Handler({ serverDistDir });

const fetched = (body) => ({ kind: 'FETCH', data: { body, headers: {}, status: 200 }, revalidate: 3_600 });
const RESPONSES = {
  fetch: fetched('kept'),
  invalidated: fetched('gone'),
  image: { kind: 'IMAGE', buffer: Buffer.from('picture'), etag: 'e', extension: 'png' },
  page: {
    kind: 'APP_PAGE',
    html: '<p>größer</p>',
    rscData: Buffer.from('rsc'),
    headers: { 'x-next-cache-tags': 'page' },
  },
};

async function write() {
  for (const [key, value] of Object.entries(RESPONSES)) {
    const handler = request();
    await handler.get(key, { kind: value.kind });
    await handler.set(key, value, { tags: [key], cacheControl: { revalidate: 3_600 } });
  }
  const times = { stale: 60, timestamp: performance.timeOrigin + performance.now(), expire: 7_200, revalidate: 3_600 };
  await Handler.set(
    'function',
    Promise.resolve({ value: new Blob(['result']).stream(), tags: ['function'], ...times }),
  );
  await Handler.updateTags(['invalidated']);
}

async function read() {
  const found = {};
  for (const [key, { kind }] of Object.entries(RESPONSES)) {
    const { data, buffer, html } = (await request().get(key, { kind, tags: [key] }))?.value ?? {};
    found[key] = data?.body ?? buffer?.toString() ?? html ?? null;
  }
  found.function = await new Response((await Handler.get('function'))?.value).text();
  console.log(JSON.stringify(found));
}

await (action === 'write' ? write() : read());
process.exit();
