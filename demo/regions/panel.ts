/** A page with the shops of both regions side by side, and a button that cuts and heals the link between them. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import { type Ocean, ONE_WAY_MS } from './ocean.js';
import type { Region } from './story.js';

export async function servePanel(port: number, ocean: Ocean, regions: readonly Region[]): Promise<Disposable> {
  const server = createServer(({ method, url }, response) => {
    const route = `${method} ${url}`;
    if (route === 'GET /') return response.setHeader('content-type', 'text/html').end(pageOf(ocean, regions));
    if (route !== 'POST /cut' && route !== 'POST /heal') return response.writeHead(404).end();
    if (route === 'POST /cut') ocean.cut();
    else ocean.heal();
    return response.writeHead(303, { location: '/' }).end(`The link is ${ocean.isCut ? 'cut' : 'up'}.\n`);
  });
  await once(server.listen(port, '127.0.0.1'), 'listening');
  return { [Symbol.dispose]: () => server.close().closeAllConnections() };
}

function pageOf({ isCut }: Ocean, regions: readonly Region[]): string {
  const [action, label, state] = isCut
    ? ['/heal', 'Heal the link', 'The link is <b>cut</b>. Both shops work, and changes wait in the log.']
    : ['/cut', 'Cut the link', `The link is <b>up</b>, with a round trip of ${2 * ONE_WAY_MS} ms.`];
  const column = ({ title, shop, cluster }: Region) =>
    `<div><iframe title="${title}" src="${shop}"></iframe>
<a href="${cluster.dashboard}">Dashboard of ${title}</a></div>`;
  return `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width">
<link rel="icon" href="data:,">
<title>Two regions</title>
<style>
  :root { color-scheme: light dark; font: 1rem system-ui, sans-serif; }
  body { max-width: 52rem; margin: 2rem auto; padding: 0 1rem; }
  main { display: flex; flex-wrap: wrap; gap: 1rem; margin-top: 1rem; }
  div { flex: 1 1 20rem; }
  iframe { width: 100%; height: 14rem; box-sizing: border-box; border: 1px solid #8888; border-radius: 0.5rem; }
</style>
<h1>Two regions</h1>
<p>Raise a price in one shop, and watch the other.</p>
<form method="post" action="${action}"><button>${label}</button> ${state}</form>
<main>${regions.map(column).join('')}</main>
</html>`;
}
