import { unstable_cache } from 'next/cache';
import { connection } from 'next/server';
import { cached, remote } from '../../../../cached.js';
import { load } from '../../../../load.js';

const KINDS = {
  cached,
  remote,
  fetch: (name) => load(name, { cache: 'force-cache', next: { tags: [name] } }),
  unstable: (name) => unstable_cache(load, [], { tags: [name] })(name),
};

export async function GET(_request, { params }) {
  await connection();
  const { kind, name } = await params;
  return new Response(await KINDS[kind](name));
}
