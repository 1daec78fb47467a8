import { setTimeout as sleep } from 'node:timers/promises';
import { cacheLife, cacheTag } from 'next/cache';
import { connection } from 'next/server';
import { Suspense } from 'react';
import { replaceAll, replaceInBackground, replaceNow } from './actions.js';

/** Stands for a slow query. Every call picks another color, so you can see when it ran. */
async function pickColor(name) {
  'use cache';
  cacheTag(name);
  cacheLife('days');
  await sleep(300);
  const hue = Math.floor(Math.random() * 360);
  // Not PORT: Next puts the environment variables that this module reads into the key, so nothing would be shared.
  return { hue, pid: process.pid, time: new Date().toISOString().slice(11, 23) };
}

async function Card({ name, action, call, children }) {
  const { hue, pid, time } = await pickColor(name);
  return (
    <form action={action} className="card">
      <div className="swatch" style={{ background: `oklch(0.8 0.13 ${hue})` }}>
        <h2>{name}</h2>
        <p id={name}>
          hue {hue}, by process {pid} at {time}
        </p>
      </div>
      <p>{children}</p>
      <button type="submit">{call}</button>
    </form>
  );
}

async function Instance() {
  await connection();
  return `process ${process.pid}`;
}

export default function Page() {
  return (
    <main>
      <p className="instance">
        Served by{' '}
        <Suspense fallback="…">
          <Instance />
        </Suspense>
      </p>
      <h1>Two instances, one cache</h1>
      <p className="lead">
        Open both instances side by side. They show the same colors, because Henge holds the cache. Press a button on
        one, then reload the other.
      </p>
      <div className="cards">
        <Card name="primary" action={replaceNow} call="updateTag('primary')">
          Ends the color at once. The next visitor waits for a new one.
        </Card>
        <Card name="accent" action={replaceInBackground} call="revalidateTag('accent', 'max')">
          Marks the color as stale. The next visitor still gets it, while a new one is picked.
        </Card>
      </div>
      <form action={replaceAll} className="all">
        <button type="submit">revalidatePath('/')</button>
        <span>Ends the page and everything on it.</span>
      </form>
    </main>
  );
}
