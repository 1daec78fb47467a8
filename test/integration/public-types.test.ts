/** The package's declarations: an app can import every type that they name, and ordinary uses compile. */
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import ts from 'typescript';
import { beforeAll, expect, test } from 'vitest';

const { exports } = JSON.parse(readFileSync('package.json', 'utf8')) as { exports: Record<string, { types?: string }> };
const ENTRIES = Object.values(exports).flatMap(({ types }) => (types === undefined ? [] : resolve(types)));
/** Adapters' stand-ins for Node's EventEmitter and for `any`, and the base class of Keyv's stores. */
const INTERNAL = ['Emitter', 'Any', 'Store'];
const APP = resolve('test/app.mts');
const APP_SOURCE = `
import { type GetOrSetOptions, Henge, type Keyspace, type Ttl } from 'henge';
import * as valibot from 'valibot';
import { z } from 'zod';
interface User { name: string; lifetime: number }
type Same<A, B> = (<T>() => T extends A ? 1 : 2) extends <T>() => T extends B ? 1 : 2 ? true : false;
declare function typeOf<A>(value: A): { is<B>(isSame: Same<A, B>): void };
declare const user: User;
declare const query: PromiseLike<User>;
declare const common: GetOrSetOptions;
declare function find(): Promise<User | undefined>;
declare function after<T>(task: Promise<T> | (() => T)): void;

const cache = new Henge({ compression: true, waitUntil: after });
export const { near } = cache.metrics();
typeOf(await cache.getOrSet('a', () => query)).is<User>(true);
typeOf(await cache.getOrSet('a', () => 1)).is<number>(true);
typeOf(await cache.getOrSet<User>('a', () => user, common)).is<User>(true);
typeOf(await cache.getOrSet('a', find, { ttl: (found) => found.lifetime })).is<User | undefined>(true);
typeOf(await cache.namespace('any').get('a')).is<unknown>(true);
export const wrap = <T,>(load: () => Promise<T>, ttl: (value: T) => Ttl): Promise<T> =>
  cache.getOrSet('a', load, { ttl });
await cache.setMany(user);

export const users = cache.namespace<User>('user');
export const untyped: Keyspace = users;
typeOf(await users.get('a')).is<User | undefined>(true);
typeOf(await users.namespace('eu').take('a')).is<User | undefined>(true);
typeOf(await users.namespace<number>('age').getMany(['a'])).is<(number | undefined)[]>(true);
typeOf((await users.getEntry('a'))?.value).is<User | undefined>(true);
typeOf(await users.getOrSet('a', () => query)).is<User>(true);
typeOf(await users.getOrSet('a', find, { ttl: (found) => found.lifetime })).is<User | undefined>(true);
typeOf(await cache.namespace<'on' | 'off'>('flag').getOrSet('a', () => 'on')).is<'on' | 'off'>(true);
for await (const [, found] of users.scan({ values: true })) typeOf(found).is<User>(true);
export const through = <V,>(keys: Keyspace<V>, load: () => Promise<V>): Promise<V> => keys.getOrSet('a', load);
declare function findAll(ids: string[]): Promise<Map<string, User>>;
declare const ids: readonly string[];
type Users = (User | undefined)[];
typeOf(await cache.getOrSetMany(ids, findAll, common)).is<Users>(true);
typeOf(await users.getOrSetMany(ids, (missing) => findAll(missing), { batchMax: 10 })).is<Users>(true);
typeOf(await cache.getOrSetMany(ids, (missing) => findAll(missing), {
  ttl: (found, id) => found.lifetime + id.length,
  tags: (found, id) => [found.name, id],
})).is<Users>(true);
// @ts-expect-error
await users.getOrSetMany(ids, () => new Map([['a', 1]]));
// @ts-expect-error
await users.getOrSetMany(ids, () => [user]);

declare function fetchJson(): Promise<unknown>;
type Sized = { name: number };
const ofZod = z.object({ name: z.string().transform((name) => name.length) });
const ofValibot = valibot.object({ name: valibot.pipe(valibot.string(), valibot.transform((name) => name.length)) });
typeOf(await cache.getOrSet('a', () => query, { validate: ofZod, ttl: (found) => found.name })).is<Sized>(true);
typeOf(await cache.getOrSet('a', () => query, { validate: ofValibot })).is<Sized>(true);
typeOf(await cache.getOrSet('a', find, { validate: ofZod })).is<Sized | undefined>(true);
export const parsed: Sized | undefined = await cache.getOrSet('a', fetchJson, { validate: ofZod });
typeOf(await cache.getOrSetMany(ids, findAll, { validate: ofZod })).is<(Sized | undefined)[]>(true);
typeOf(await cache.getOrSetMany(ids, findAll, { validate: ofValibot })).is<(Sized | undefined)[]>(true);
typeOf(await users.getOrSet('a', () => query, { validate: (found) => found.lifetime > 0 })).is<User>(true);

await users.set('a', user);
await users.setMany({ a: user });
await users.setMany(new Map([['a', user]]));
// @ts-expect-error
await users.set('a', { name: 'no lifetime' });
// @ts-expect-error
await users.setMany({ a: 1 });
// @ts-expect-error
await users.setMany([['a', 1]]);
// @ts-expect-error
await users.getOrSet('a', () => 1);
// @ts-expect-error
export const narrowed: User | undefined = await cache.namespace<User | null>('user').get('a');
// @ts-expect-error
export const wrong: number | undefined = await users.get('a');
`;

let program: ts.Program;
beforeAll(() => {
  execFileSync(process.execPath, ['scripts/client.mjs']);
  const options = { strict: true, declaration: true, module: ts.ModuleKind.NodeNext, target: ts.ScriptTarget.ES2022 };
  const host = ts.createCompilerHost(options);
  host.readFile = (path) => (path === APP ? APP_SOURCE : ts.sys.readFile(path));
  program = ts.createProgram([APP, ...ENTRIES], options, host);
}, 300_000);

test('a strict app compiles with its declarations, and a typed namespace refuses other values', () => {
  const files = [APP, ...ENTRIES].map((path) => program.getSourceFile(path));
  const diagnostics = files.flatMap((file) => ts.getPreEmitDiagnostics(program, file));
  expect(ts.formatDiagnostics(diagnostics, ts.createCompilerHost({}))).toBe('');
});

test('every type that an entry point names can be imported from it, or from henge', () => {
  const checker = program.getTypeChecker();
  const resolved = (symbol: ts.Symbol) =>
    symbol.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(symbol) : symbol;
  const exportsOf = (node: ts.Node) => checker.getExportsOfModule(checker.getSymbolAtLocation(node) as ts.Symbol);
  const files = ENTRIES.map((path) => program.getSourceFile(path) as ts.SourceFile);
  const ofClient = exportsOf(files[0] as ts.Node);

  const missing = files.flatMap((file) => {
    // An entry with a default export repeats the types of the module that it imports (scripts/adapters.mjs).
    const wrapped = file.statements.some(ts.isExportAssignment) && file.statements.find(ts.isImportDeclaration);
    const own = exportsOf(wrapped ? wrapped.moduleSpecifier : file);
    const names = new Set(['default', ...exportsOf(file).map(({ name }) => name)]);
    const importable = new Set([...ofClient, ...own.filter(({ name }) => names.has(name))].map(resolved));
    const named = new Set<ts.Symbol>();
    const visit = (node: ts.Node): void => {
      const isBase = ts.isExpressionWithTypeArguments(node);
      const name = ts.isTypeReferenceNode(node) ? node.typeName : isBase ? node.expression : undefined;
      const symbol = name && checker.getSymbolAtLocation(name);
      if (symbol && isOurType(resolved(symbol))) named.add(resolved(symbol));
      node.forEachChild(visit);
    };
    for (const symbol of own) resolved(symbol).declarations?.forEach(visit);
    for (const symbol of named) symbol.declarations?.forEach(visit);
    expect(own.length).toBeGreaterThan(0);
    const hidden = [...named].filter((symbol) => !importable.has(symbol));
    return hidden.map((symbol) => `${file.fileName}: ${symbol.name}`);
  });
  expect(missing).toEqual([]);
});

const isOurType = ({ name, flags, declarations }: ts.Symbol): boolean =>
  !INTERNAL.includes(name) &&
  (flags & (ts.SymbolFlags.Interface | ts.SymbolFlags.TypeAlias | ts.SymbolFlags.Class)) !== 0 &&
  declarations?.[0]?.getSourceFile().fileName.includes('/dist-client/') === true;
