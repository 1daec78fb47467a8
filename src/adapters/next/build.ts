/** The build that this process serves: what tells it from other builds, and the pages that it rendered. */
import { existsSync, statSync, writeFileSync } from 'node:fs';
import { readFile, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { hashOf } from '../../next-journal/tags.js';
import type { CacheControl, ReadContext, RequestHeaders, ResponseEntry } from './contract.js';
import { contentOf, fingerprintOf } from './fingerprint.js';

/** The form of the id that Next draws for a build. */
const RANDOM_ID = /^(?=.*[a-z])(?=.*[A-Z])[\w-]{21}$/;
/** Marks the request of `res.revalidate`, which renders even a fresh page. */
const REVALIDATE_HEADER = 'x-prerender-revalidate';

/** These hold the time of the build. A standalone copy gets only the folders of the routers whole. */
const TIME_FILES = ['app/henge-built-at', 'pages/henge-built-at'];

/** Called in `next build`, since a copy may not keep the times of files. The first worker's start counts. */
export function noteTimeOfBuild(serverDistDir: string): void {
  for (const file of TIME_FILES.map((name) => join(serverDistDir, name))) {
    try {
      if (!existsSync(file)) writeFileSync(file, String(Math.floor(performance.timeOrigin)), { flag: 'wx' });
    } catch {
      // The app does not use this router, or another worker was first.
    }
  }
}

function timeOfBuild(serverDistDir: string): number {
  const noted = TIME_FILES.map((name) => Number(String(contentOf(join(serverDistDir, name))))).filter((at) => at > 0);
  return noted.length > 0 ? Math.min(...noted) : statSync(join(serverDistDir, '../BUILD_ID')).mtimeMs;
}

/** The path in a page's key, which is `/route-cache/KIND/HASH/$/PATH`. That of the root is `/index`. */
export const pathOf = (cacheKey: string): string => cacheKey.slice(cacheKey.indexOf('/$/') + '/$'.length);

/** The part before the path, which stands for the file that renders the page. */
export const sourceOf = (cacheKey: string): string => cacheKey.slice(0, cacheKey.indexOf('/$/'));

export const routeOf = (cacheKey: string): string => pathOf(cacheKey).replace(/^\/index(?=\/|$)/, '') || '/';

interface Prerenders {
  readonly routes?: Record<string, { initialRevalidateSeconds?: number | false; initialExpireSeconds?: number }>;
  readonly dynamicRoutes?: Record<string, { fallbackRevalidate?: number | false; fallbackExpire?: number }>;
  readonly notFoundRoutes?: readonly string[];
}

interface Meta {
  readonly status?: number;
  readonly headers?: Record<string, unknown>;
  readonly postponed?: string;
  readonly segmentPaths?: readonly string[];
  readonly routeCache?: { readonly key: string; readonly isFallback: boolean };
}

export class Build {
  readonly fingerprint: string;
  /** Separates the keys of builds. An id that the app chose, or a deployment id, may be the same for many. */
  readonly scope: string;
  /** When the build began to render. If it did not note that, the time of its file BUILD_ID. */
  readonly madeAt: number;
  readonly #serverDistDir: string;
  readonly #ids: readonly string[];
  readonly #previewId: unknown;
  readonly #lifetimes = new Map<string, CacheControl>();
  readonly #notFound: ReadonlySet<string>;

  /** Undefined: the folder has no build, as under `next dev`. */
  static in(serverDistDir: string): Build | undefined {
    const id = contentOf(join(serverDistDir, '../BUILD_ID'));
    return id && new Build(serverDistDir, String(id));
  }

  private constructor(serverDistDir: string, id: string) {
    const read = (name: string) => JSON.parse(String(contentOf(join(serverDistDir, name)) ?? '{}'));
    const deploymentId = process.env.NEXT_DEPLOYMENT_ID || read('../required-server-files.json').config?.deploymentId;
    const isRandom = RANDOM_ID.test(id);
    this.#serverDistDir = serverDistDir;
    this.#ids = [id, deploymentId || ''];
    this.fingerprint = hashOf(this.#ids + fingerprintOf(serverDistDir, !isRandom));
    this.scope = isRandom ? '' : this.fingerprint;
    this.madeAt = timeOfBuild(serverDistDir);
    this.#previewId = read('preview-props.json').previewModeId;

    const { routes = {}, dynamicRoutes = {}, notFoundRoutes }: Prerenders = read('../prerender-manifest.json');
    for (const [route, { fallbackRevalidate = false, fallbackExpire }] of Object.entries(dynamicRoutes)) {
      this.#lifetimes.set(route, { revalidate: fallbackRevalidate, expire: fallbackExpire });
    }
    for (const [route, { initialRevalidateSeconds = false, initialExpireSeconds }] of Object.entries(routes)) {
      this.#lifetimes.set(route, { revalidate: initialRevalidateSeconds, expire: initialExpireSeconds });
    }
    this.#notFound = new Set(notFoundRoutes);
  }

  /** The prefix of the keys of pages, which refer to the scripts of their build. */
  get name(): string {
    return JSON.stringify(this.#ids) + this.scope;
  }

  /** Whether Next told the code of a `use cache` function by the build's id, and not by a hash of that code. */
  isNamedIn(cacheKey: string): boolean {
    return this.#ids.some((id) => id !== '' && cacheKey.includes(JSON.stringify(id)));
  }

  /** Any visitor can send the header, but only the app knows its value. */
  isRevalidation(headers: RequestHeaders): boolean {
    return this.#previewId !== undefined && headers[REVALIDATE_HEADER] === this.#previewId;
  }

  /** Whether `getStaticProps` returned `notFound` in the build. */
  lacks(cacheKey: string, { kind }: ReadContext): boolean {
    return kind === 'PAGES' && this.#notFound.has(routeOf(cacheKey));
  }

  /** The page or response that the build rendered for a key, as Next's own cache reads it. */
  async page(cacheKey: string, context: ReadContext): Promise<ResponseEntry | undefined> {
    const cacheControl = this.#lifetimes.get(routeOf(cacheKey));
    if (this.lacks(cacheKey, context)) return { value: null, lastModified: this.madeAt, cacheControl };
    const folder = join(this.#serverDistDir, context.kind === 'PAGES' ? 'pages' : 'app');
    const path = join(folder, pathOf(cacheKey));
    // The path comes from a visitor.
    if (!path.startsWith(folder)) return undefined;
    try {
      const meta: Meta = JSON.parse(await readFile(`${path}.meta`, 'utf8'));
      const isResumed = context.isRoutePPREnabled === true && typeof meta.postponed === 'string';
      if (meta.routeCache?.key !== cacheKey) return undefined;
      if (meta.routeCache.isFallback !== Boolean(context.isFallback) && !isResumed) return undefined;
      const content = await contentAt(path, context.kind, meta, !context.isFallback && !isResumed);
      const value = { kind: context.kind, status: meta.status, headers: meta.headers, ...content };
      return { value, lastModified: Math.floor((await stat(`${path}.meta`)).mtimeMs), cacheControl };
    } catch {
      // The build did not render this path.
      return undefined;
    }
  }
}

async function contentAt(path: string, kind: string, meta: Meta, hasData: boolean): Promise<object> {
  if (kind === 'APP_ROUTE') return { body: await readFile(`${path}.body`) };
  const html = await readFile(`${path}.html`, 'utf8');
  if (kind === 'PAGES') return { html, pageData: hasData ? JSON.parse(await readFile(`${path}.json`, 'utf8')) : {} };
  const segmentData = meta.segmentPaths && new Map<string, Buffer>();
  for (const segment of meta.segmentPaths ?? []) {
    // Next takes a missing segment for a dynamic one.
    const bytes = await readFile(`${path}.segments${segment}.segment.rsc`).catch(() => undefined);
    if (bytes !== undefined) segmentData?.set(segment, bytes);
  }
  return { html, rscData: hasData ? await readFile(`${path}.rsc`) : undefined, postponed: meta.postponed, segmentData };
}
