/** Apps with rate limiters. The header `user` is the key, and each page shows how often the origin was called. */
import { createServer } from 'node:http';

const HOUR_MS = 3_600_000;
const BRIEF_MS = 50;
const keyGenerator = (request) => request.headers.user;
const maxOf = (request) => (request.headers.user.length % 3) + 1;

export const LIMITERS = {
  async express({ load, require, source, name, endCache }) {
    const [{ default: express }, loaded] = [await load('express'), await load()];
    const rateLimit = loaded.rateLimit ?? loaded.default;
    const { HengeRateLimitStore } = require('henge/rate-limit');
    const limiter = (part, options) => {
      const store = source && { store: new HengeRateLimitStore(source, { name: `${name}/${part}` }) };
      return rateLimit({ windowMs: 5 * HOUR_MS, max: 3, keyGenerator, ...store, ...options });
    };
    const plain = limiter('plain');
    const routes = {
      plain,
      standard: limiter('standard', { standardHeaders: true, legacyHeaders: false, max: maxOf }),
      login: limiter('login', { skipSuccessfulRequests: true }),
      paid: limiter('paid', { skipFailedRequests: true }),
      windows: [limiter('windows'), limiter('windows', { windowMs: 7 * HOUR_MS, max: 2 })],
      brief: limiter('brief', { windowMs: BRIEF_MS, max: 1 }),
    };
    const app = express();
    let calls = 0;
    for (const [path, limiters] of Object.entries(routes)) {
      app.get(`/${path}`, limiters, (request, response) => {
        if (request.query.outage) endCache();
        response.status(request.query.fail ? 401 : 200).json({ calls: ++calls, left: request.rateLimit.remaining });
      });
    }
    app.get('/reset', (request, response) => {
      plain.resetKey(request.headers.user);
      response.end();
    });
    app.use((error, _request, response, _next) => response.status(500).send(error.code));
    return createServer(app);
  },

  async fastify({ load, require, source, name, endCache }) {
    const [{ default: fastify }, { default: plugin }] = [await load('fastify'), await load()];
    const store = source && { store: require('henge/rate-limit').fastifyRateLimitStore(source, { name }) };
    const app = fastify();
    await app.register(plugin, { timeWindow: '5 hours', max: 4, keyGenerator, ...store });
    let calls = 0;
    const origin = async (request) => {
      if (request.query.outage) endCache();
      return { calls: ++calls };
    };
    const routes = {
      plain: undefined,
      free: false,
      login: { max: 2, timeWindow: '7h', skipOnError: true },
      varying: { max: maxOf },
      ban: { max: 1, ban: 2 },
      exceeding: { max: maxOf, ban: 2, continueExceeding: true },
      alike: { max: 5 * HOUR_MS, continueExceeding: true },
      closed: { max: 0 },
      brief: { max: 1, timeWindow: BRIEF_MS },
    };
    for (const [path, rateLimit] of Object.entries(routes)) app.get(`/${path}`, { config: { rateLimit } }, origin);
    const config = { rateLimit: false };
    app.get('/own', { config, preHandler: app.rateLimit({ max: 2 }) }, origin);
    app.get('/other', { config, preHandler: app.rateLimit({ max: 2, timeWindow: 7 * HOUR_MS }) }, origin);
    // Versions without createRateLimit respond to these with 404.
    const check = app.createRateLimit?.({ max: 3, timeWindow: () => 5 * HOUR_MS });
    const ways = { count: {}, peek: { increment: false }, refund: { refund: true } };
    for (const [path, how] of Object.entries(check ? ways : {})) {
      app.get(`/${path}`, { config }, async (request) => {
        const { remaining, isExceeded, ttl } = await check(request, how);
        return { remaining, isExceeded, hours: Math.round(ttl / HOUR_MS) };
      });
    }
    await app.listen({ port: 0, host: '127.0.0.1' });
    return app.server;
  },

  async nest({ load, require, source, name, endCache }) {
    await load('reflect-metadata');
    const { Controller, Get, Module, Query, UseGuards } = await load('@nestjs/common');
    const { NestFactory } = await load('@nestjs/core');
    const { SkipThrottle, Throttle, ThrottlerGuard, ThrottlerModule } = await load();
    const { HengeThrottlerStorage } = require('henge/rate-limit');
    const routes = {
      plain: [],
      free: [SkipThrottle({ default: true, long: true })],
      login: [Throttle({ long: { limit: 2 } })],
      blocking: [Throttle({ default: { limit: 1, blockDuration: 9 * HOUR_MS } })],
      unblocked: [Throttle({ default: { limit: 2, blockDuration: 0 } })],
      varying: [Throttle({ default: { limit: (context) => maxOf(context.switchToHttp().getRequest()) } })],
      closed: [Throttle({ default: { limit: () => 0 } })],
      brief: [Throttle({ default: { limit: 1, ttl: BRIEF_MS } })],
    };
    let calls = 0;
    // Node has no syntax for decorators.
    class Routes {}
    for (const [path, decorators] of Object.entries(routes)) {
      const origin = (outage) => {
        if (outage) endCache();
        return { calls: ++calls };
      };
      Routes.prototype[path] = Object.defineProperty(origin, 'name', { value: path });
      Query('outage')(Routes.prototype, path, 0);
      for (const decorate of [Get(path), ...decorators]) decorate(Routes.prototype, path, { value: origin });
    }
    for (const decorate of [Controller(), UseGuards(ThrottlerGuard)]) decorate(Routes);
    const throttlers = [
      { ttl: 5 * HOUR_MS, limit: 4 },
      { name: 'long', ttl: 7 * HOUR_MS, limit: 6 },
    ];
    const storage = source && new HengeThrottlerStorage(source, { name });
    class App {}
    const imports = [ThrottlerModule.forRoot({ throttlers, storage, getTracker: keyGenerator })];
    Module({ imports, controllers: [Routes] })(App);
    const app = await NestFactory.create(App, { logger: false });
    await app.init();
    return app.getHttpServer();
  },
};
