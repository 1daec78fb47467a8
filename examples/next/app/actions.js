'use server';

import { revalidatePath, revalidateTag, updateTag } from 'next/cache';

export async function replaceNow() {
  updateTag('primary');
}

export async function replaceInBackground() {
  revalidateTag('accent', 'max');
}

export async function replaceAll() {
  revalidatePath('/');
}
