import { revalidatePath, revalidateTag } from 'next/cache';

export async function POST(request) {
  const { path, type, tag, profile = { expire: 0 } } = await request.json();
  if (path) revalidatePath(path, type);
  else revalidateTag(tag, profile);
  return new Response('done');
}
