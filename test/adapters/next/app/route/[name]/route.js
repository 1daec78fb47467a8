import { load } from '../../../load.js';

export const generateStaticParams = () => [{ name: 'built' }];

export async function GET(_request, { params }) {
  const { name } = await params;
  return new Response(await load(name, { cache: 'force-cache', next: { tags: [name] } }));
}
