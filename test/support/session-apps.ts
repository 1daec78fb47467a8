/** One small site with sessions, on Express and on Fastify, with any store and any installed version. */
import { createRequire } from 'node:module';
import { join } from 'node:path';
import type FastifyCookie from '@fastify/cookie';
import type FastifySession from '@fastify/session';
import type Express from 'express';
import type ExpressSession from 'express-session';
import type Fastify from 'fastify';
import { ROOT } from '../../rig/paths.js';
import { type Site, serveExpress, serveFastify } from './web.js';

export const HOUR_MS = 3_600_000;

export interface AppOptions {
  /** The folder whose node_modules has the framework. Default: the newest version. */
  readonly packages?: string;
  /** Replaces the @fastify/session of `packages`. */
  readonly plugin?: unknown;
  readonly cookie?: object;
  /** Other options of the session plugin. */
  readonly settings?: object;
  /** /slow waits for this between loading and saving its session. */
  readonly pause?: () => Promise<unknown>;
}

export type StartApp = (store: object, options?: AppOptions) => Promise<Site>;

/** What the two frameworks' requests have in common. */
interface Request {
  readonly url: string;
  session: Session;
}

type Method = 'regenerate' | 'save' | 'reload' | 'destroy';
interface Session extends Record<Method, (callback: (error?: unknown) => void) => void> {
  user?: string | undefined;
  cart?: string[];
  readonly id?: string;
  readonly sessionId?: string;
  readonly sessionStoreId?: string;
  readonly cookie: { maxAge: number | null; sameSite: unknown; expires: unknown };
  touch(): void;
}

const SECRET = 'a secret of at least thirty-two characters';

const call = ({ session }: Request, method: Method) =>
  new Promise<void>((resolve, reject) => session[method]((error) => (error ? reject(error) : resolve())));

/** Responds to `/ACTION` or `/ACTION/WORD`. Most actions respond with the user's name. */
async function respond(request: Request, { pause }: AppOptions): Promise<string> {
  const [, action, word] = request.url.split('/');
  switch (action) {
    case 'login':
      await call(request, 'regenerate');
      request.session.user = word;
      await call(request, 'save');
      return String(request.session.sessionStoreId ?? request.session.sessionId ?? request.session.id);
    case 'logout':
      return call(request, 'destroy').then(() => 'bye');
    case 'slow':
      await pause?.();
      if (word) request.session.user = word;
      return 'done';
    case 'show':
      return JSON.stringify([request.session, request.session.cookie.maxAge], withoutFastifysOwn);
    case 'name':
      request.session.user = word;
      break;
    case 'add':
      request.session.cart = [...(request.session.cart ?? []), decodeURIComponent(word ?? '')];
      break;
    case 'remember':
      request.session.cookie.maxAge = Number(word) * HOUR_MS;
      break;
    case 'same-site':
      request.session.cookie.sameSite = word;
      break;
    case 'touch':
      request.session.touch();
      break;
    case 'save':
    case 'reload':
      await call(request, action).catch((error) => {
        // express-session cannot reload a session that was never saved.
        if (error.message !== 'failed to load session') throw error;
      });
  }
  return request.session.user ?? 'nobody';
}

const withoutFastifysOwn = (name: string, value: unknown) => (name === 'originalExpires' ? undefined : value);

export const expressApp: StartApp = (store, options = {}) => {
  const { packages = ROOT, cookie = { maxAge: HOUR_MS }, settings } = options;
  const load = createRequire(join(packages, 'package.json'));
  const app = (load('express') as typeof Express)().set('trust proxy', 1);
  const defaults = { secret: SECRET, cookie, rolling: true, resave: false, saveUninitialized: false };
  app.use((load('express-session') as typeof ExpressSession)({ store: store as never, ...defaults, ...settings }));
  app.use((request, response, next) => {
    respond(request as unknown as Request, options).then((text) => response.send(text), next);
  });
  app.use(((error, _request, response, _next) => response.status(500).send(error.code)) as Express.ErrorRequestHandler);
  return serveExpress(app);
};

export const fastifyApp: StartApp = async (store, options = {}) => {
  const { packages = ROOT, cookie = { maxAge: HOUR_MS }, settings } = options;
  const load = createRequire(join(packages, 'package.json'));
  const app = (load('fastify') as typeof Fastify)({ trustProxy: true });
  await app.register(load('@fastify/cookie') as typeof FastifyCookie);
  const defaults = { secret: SECRET, cookie: { secure: false, ...cookie }, saveUninitialized: false };
  const plugin = (options.plugin ?? load('@fastify/session')) as typeof FastifySession;
  await app.register(plugin, { store: store as never, ...defaults, ...settings });
  app.setErrorHandler((error: { code: string }, request, reply) => {
    // Otherwise the plugin tries to save the session again, for the error page.
    Object.assign(request, { session: null });
    return reply.status(500).send(error.code);
  });
  app.get('/*', (request) => respond(request as unknown as Request, options));
  return serveFastify(app);
};

export const FRAMEWORKS = [
  ['express-session', expressApp],
  ['@fastify/session', fastifyApp],
] as const;

const require = createRequire(import.meta.url);
const formerFastifyApp: StartApp = (store, options) =>
  fastifyApp(store, { ...options, plugin: require('fastify-session11.1') });

/** The last version that saves every session with `set`. Henge 0.4.0 works with no later one. */
export const FORMER_FASTIFY = ['@fastify/session 11.1', formerFastifyApp] as const;
