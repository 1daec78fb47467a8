import { connection } from 'next/server';
import { Suspense } from 'react';
import { load } from '../../../load.js';

/** All paths share one fetch. */
async function Menu() {
  await connection();
  return load('menu', { cache: 'force-cache', next: { tags: ['menu'] } });
}

export default function Page() {
  return (
    <Suspense>
      <Menu />
    </Suspense>
  );
}
