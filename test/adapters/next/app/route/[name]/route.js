import { BUILT, load } from '../../../load.js';

export const generateStaticParams = () => ['built', ...BUILT].map((name) => ({ name }));

export async function GET(_request, { params }) {
  const { name } = await params;
  return new Response(await load(name, { cache: 'force-cache', next: { tags: [name] } }));
}
