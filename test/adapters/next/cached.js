import { cacheLife, cacheTag } from 'next/cache';
import { load } from './load.js';

export async function cached(name) {
  'use cache';
  cacheTag(name);
  for (let batch = 0; name.startsWith('many') && batch < 11; batch++) {
    cacheTag(...Array.from({ length: 100 }, (_, index) => `${batch}-${index}`));
  }
  cacheLife('max');
  return load(name);
}

export async function remote(name) {
  'use cache: remote';
  cacheTag(name);
  return load(name);
}
