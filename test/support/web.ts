/** Web apps on loopback, and a visitor who keeps cookies. */
import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import type { Express } from 'express';
import type { FastifyInstance } from 'fastify';
import { freePort } from '../../rig/ports.js';

export interface Site extends AsyncDisposable {
  readonly url: string;
}

export async function serveExpress(app: Express): Promise<Site> {
  const server = app.listen(await freePort(), '127.0.0.1');
  await once(server, 'listening');
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    [Symbol.asyncDispose]: async () => {
      server.close().closeAllConnections();
      await once(server, 'close');
    },
  };
}

export async function serveFastify(app: FastifyInstance): Promise<Site> {
  const url = await app.listen({ port: await freePort(), host: '127.0.0.1' });
  return {
    url,
    [Symbol.asyncDispose]: async () => {
      app.server.closeAllConnections();
      await app.close();
    },
  };
}

export interface Page {
  readonly status: number;
  readonly text: string;
  readonly headers: Headers;
}

export class Visitor {
  constructor(public cookie = '') {}

  /** Gets a page, or posts a form. Redirects are not followed. */
  async visit({ url }: Pick<Site, 'url'>, path: string, form?: Record<string, string>): Promise<Page> {
    const post = form && { method: 'POST', body: new URLSearchParams(form) };
    const response = await fetch(url + path, { headers: { cookie: this.cookie }, redirect: 'manual', ...post });
    this.cookie = response.headers.getSetCookie().at(-1)?.split(';')[0] ?? this.cookie;
    return { status: response.status, text: await response.text(), headers: response.headers };
  }

  async read(site: Pick<Site, 'url'>, path: string): Promise<string> {
    return (await this.visit(site, path)).text;
  }
}
