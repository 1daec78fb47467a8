/**
 * The API's part of references.mjs. TypeDoc reads the entry points in the `exports` of package.json. The pages show
 * overloads in one block and options in one table, and leave inherited members to their base type.
 *
 * Every export and every member of the client needs a doc comment. An adapter's member without one is for its framework
 * to call, and is left out.
 */
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { Application, Converter, ReflectionKind, TSConfigReader, TypeScript } from 'typedoc';
import { adaptersOf } from './adapters.mjs';
import { code, table } from './reference-markdown.mjs';

const ROOT = fileURLToPath(new URL('..', import.meta.url));
const CLIENT = {
  '': join(ROOT, 'src/index.ts'),
  testing: join(ROOT, 'src/client/testing/index.ts'),
  opentelemetry: join(ROOT, 'src/client/telemetry/opentelemetry.ts'),
};
/** What a reader looks for first. The other exports follow in alphabetical order, values before types. */
const FIRST = ['Henge', 'Keyspace', 'ConnectOptions'];
/** Exported parts of larger interfaces. Their members are shown in the table of the whole. */
const FOLDED = [
  ...['CallDefault', 'Compression', 'Connection', 'HotKeys', 'Large', 'Loading', 'Near', 'Routing', 'Value'],
  ...['LateDelete', 'Stamp', 'Store', 'Tag'],
].map((name) => `${name}Options`);
/** Types that an app never uses itself: the adapters take them from their frameworks, or give them to those. */
const FOR_FRAMEWORKS = [
  ...['HengeDriver', 'HengeLayer', 'SessionCallback', 'ExpressHits', 'FastifyCallback', 'FastifyStore'],
  ...['ThrottlerRecord', 'CacheControl', 'Durations', 'FunctionEntry', 'ReadContext', 'RequestHeaders'],
  ...['ResponseEntry', 'ServerContext', 'WriteContext'],
];
const COLUMNS_MAX = 120;

const API = `# The client's API

[client.md](../client/client.md) explains how to use the client.
[adapters.md](adapters.md) has the other entry points.`;
const ADAPTERS = `# The adapters' API

[integrations.md](../integrations/integrations.md) shows each adapter in use. Every adapter takes a
[\`ClientSource\`](api.md#clientsource): a client, a URL, or the options of a client. Without one, it finds its cluster
by \`HENGE_URL\` or \`HENGE_SEEDS\`. It closes only a client that it made. Most members that only the framework uses are
left out here.`;
/** What the adapters' comments say for an editor's tooltip, and the page says once, above. */
const SAID_ABOVE = /^Without a `source`, the \w+ finds its cluster by HENGE_URL or HENGE_SEEDS\.$/;

/** @param {string} scratch an empty folder */
export async function apiPages(scratch) {
  const adapters = await adaptersOf(Object.keys(CLIENT));
  const modules = await convert([...Object.values(CLIENT), ...Object.values(adapters)], scratch);
  const page = (head, entries) => {
    const parts = Object.entries(entries).map(([name, source]) => ({
      title: name === '' ? 'henge' : `henge/${name}`,
      exports: exportsOf(modules.get(source)),
    }));
    return [head, ...render(parts, entries === CLIENT)].join('\n\n');
  };
  return { 'api.md': page(API, CLIENT), 'adapters.md': page(ADAPTERS, adapters) };
}

/** TypeDoc's model of each source file. */
async function convert(entryPoints, scratch) {
  const tsconfig = join(scratch, 'tsconfig.json');
  const compilerOptions = { typeRoots: [join(ROOT, 'node_modules/@types')] };
  const settings = { extends: join(ROOT, 'tsconfig.json'), include: [], files: entryPoints, compilerOptions };
  await writeFile(tsconfig, JSON.stringify(settings));
  const excluded = { excludeInternal: true, excludePrivate: true, excludeProtected: true, excludeExternals: true };
  const options = { ...excluded, entryPoints, tsconfig, disableGit: true, sourceLinkTemplate: '{path}' };
  const app = await Application.bootstrap(
    { ...options, skipErrorChecking: true, sort: ['source-order'], readme: 'none', logLevel: 'Error' },
    [new TSConfigReader()],
  );
  // TypeDoc expands aliases such as Ttl, so the pages quote each declaration as it is written.
  app.converter.on(Converter.EVENT_CREATE_SIGNATURE, (_context, signature, node) => {
    signature.node = node;
  });
  app.converter.on(Converter.EVENT_CREATE_DECLARATION, (context, member) => {
    member.node = context.getSymbolFromReflection(member)?.declarations?.[0];
    if (!member.kindOf(ReflectionKind.TypeAlias)) return;
    const flags = TypeScript.TypeFormatFlags.InTypeAlias | TypeScript.TypeFormatFlags.NoTruncation;
    member.expanded = context.checker.typeToString(context.checker.getTypeAtLocation(member.node), undefined, flags);
  });
  const project = await app.convert();
  if (project === undefined) throw new Error('TypeDoc could not read the entry points');
  return new Map(project.children.map((module) => [join(module.sources[0].fullFileName), module]));
}

function exportsOf(module) {
  const rank = (one) => {
    if (FIRST.includes(one.name)) return FIRST.indexOf(one.name);
    return FIRST.length + (one.kindOf(ReflectionKind.Interface | ReflectionKind.TypeAlias) ? 1 : 0);
  };
  return module.children.toSorted((a, b) => rank(a) - rank(b) || a.name.localeCompare(b.name, 'en'));
}

function* render(parts, isClient) {
  const anchors = new Map();
  /** GitHub numbers the anchors of equal headings. */
  const linkTo = (title, heading = title) => {
    const anchor = heading
      .toLowerCase()
      .replaceAll(' ', '-')
      .replace(/[^\w-]/g, '');
    const count = anchors.get(anchor) ?? 0;
    anchors.set(anchor, count + 1);
    return `[${code(title)}](#${anchor}${count > 0 ? `-${count}` : ''})`;
  };
  const hasSection = ({ name }) => !FOLDED.includes(name) && (isClient || !FOR_FRAMEWORKS.includes(name));
  const index = parts.map(({ title, exports }) => [
    linkTo(title, `Entry point ${title}`),
    exports
      .filter(hasSection)
      .map((one) => linkTo(nameOf(one)))
      .join(', '),
  ]);
  yield table(['import from', 'exports'], index);
  for (const { title, exports } of parts) {
    yield `## Entry point ${code(title)}`;
    const { main = [], minor = [] } = Object.groupBy(exports, (one) => (hasSection(one) ? 'main' : 'minor'));
    for (const one of main) yield* sectionOf(one, isClient);
    if (minor.length > 0) yield* isClient ? foldedSection(minor) : frameworkSection(minor);
  }
}

function* foldedSection(types) {
  yield '### Parts of options';
  yield `These types are parts of the options above: ${types.map(({ name }) => code(name)).join(', ')}.`;
}

function* frameworkSection(types) {
  yield '### Types for the framework';
  yield types.map((one) => `- ${code(one.name)}: ${demand(one, textOf(one))}`).join('\n');
}

function* sectionOf(one, isClient) {
  yield `### ${nameOf(one)}`;
  if (one.name === 'default') yield 'The default export.';
  if (one.name === 'HengeErrorCode') return yield 'A union of the [error codes](errors.md).';
  if (one.signatures) return yield* callableOf(one);
  if (one.kindOf(ReflectionKind.TypeAlias)) return yield* [block([aliasOf(one)]), demand(one, textOf(one))];
  yield demand(one, textOf(one));
  const bases = basesOf(one);
  const baseLink = (type) =>
    isClient
      ? `[${code(String(type).replace(/^(\w+)<\w>$/, '$1'))}](#${baseOf(type).name.toLowerCase()})`
      : code(String(type));
  if (bases.length > 0) yield `It extends ${bases.map(baseLink).join(' and ')}.`;
  const inherited = new Set(bases.flatMap(membersOf));
  const isOwn = (member) => !(member.inheritedFrom && inherited.has(member.name));
  const isConstructor = (member) => member.kindOf(ReflectionKind.Constructor);
  const members = (one.children ?? []).filter(
    (member) => isOwn(member) && (summaryOf(member) !== '' || (isClient && !isConstructor(member))),
  );
  const rows = members
    .filter((member) => !member.signatures)
    .map((member) => [code(keyOf(member)), code(typeOf(member)), demand(member, summaryOf(member))]);
  if (rows.length > 0) yield table(['property', 'type', 'meaning'], rows);
  for (const member of members.filter(({ signatures }) => signatures)) {
    yield `#### ${isConstructor(member) ? `new ${nameOf(one)}` : member.name}()`;
    yield* callableOf(member);
  }
}

/** The base types that the pages have a section for. A folded one stands for its own bases. */
function basesOf({ extendedTypes = [] }) {
  return extendedTypes.flatMap((type) => {
    if (FOLDED.includes(type.name)) return basesOf(type.reflection ?? {});
    return membersOf(type).length > 0 ? [type] : [];
  });
}

const baseOf = (type) => (['Omit', 'Partial'].includes(type.name) ? type.typeArguments[0] : type);
const membersOf = (type) => (baseOf(type).reflection?.children ?? []).map(({ name }) => name);

function* callableOf(member) {
  yield block(member.signatures.map(signatureOf));
  const summary = demand(member, summaryOf(member));
  if (!SAID_ABOVE.test(summary)) yield summary;
}

function signatureOf({ node, parent, type }) {
  const parameters = node.parameters.map((one) => {
    const mark = one.questionToken || one.initializer ? '?' : '';
    const name = TypeScript.isIdentifier(one.name) ? one.name.text : 'options';
    return `${one.dotDotDotToken ? '...' : ''}${name}${mark}: ${one.type ? oneLine(one.type) : typeOfValue(one)}`;
  });
  const generics = node.typeParameters ? `<${node.typeParameters.map(oneLine).join(', ')}>` : '';
  const isNew = parent.kindOf(ReflectionKind.Constructor);
  const name = isNew ? `new ${nameOf(parent.parent)}` : `${parent.flags.isStatic ? 'static ' : ''}${nameOf(parent)}`;
  const result = isNew ? '' : `: ${node.type ? oneLine(node.type) : type}`;
  const line = `${name}${generics}(${parameters.join(', ')})${result}`;
  return line.length <= COLUMNS_MAX ? line : `${name}${generics}(\n  ${parameters.join(',\n  ')}\n)${result}`;
}

/** An alias that is computed from a private constant is shown by its result. */
function aliasOf({ name, node, expanded }) {
  if (!/\btypeof\b/.test(node.type.getText())) return node.getText().replace(/^export /, '');
  return `type ${name} = ${expanded.replaceAll('"', "'")};`.replace(/(.{90,}?) \| /g, '$1\n  | ');
}

/** Without what only the compiler cares for: `readonly`, and the `| undefined` of what is optional anyway. */
function typeOf({ node, type, flags }) {
  const text = (node?.type ? oneLine(node.type) : String(type)).replace(/^\| |\breadonly (?=\w+\??:)/g, '');
  return flags.isOptional ? text.replace(/ \| undefined(?=$|;| \})/g, '') : text;
}

const typeOfValue = ({ initializer }) => (TypeScript.isNumericLiteral(initializer) ? 'number' : 'unknown');
const oneLine = (node) => node.getText().replace(/\s+/g, ' ').replace(/; \}/g, ' }');
const keyOf = ({ name, flags }) => (flags.isOptional ? `${name}?` : name);
const nameOf = (one) => (one.name === 'default' ? one.node.name.text : one.name);
const block = (lines) => `\`\`\`ts\n${lines.join('\n')}\n\`\`\``;

/** The comments of a member and of its overloads, each once. */
function summaryOf(member) {
  const texts = [member.getSignature ?? member, ...(member.signatures ?? [])].map(textOf).filter((text) => text !== '');
  return [...new Set(texts)].join('\n\n');
}

function textOf({ comment }) {
  const joined = (parts) => parts.map(({ text }) => text).join('');
  const titles = { '@throws': 'Throws', '@see': 'See' };
  const tags = (comment?.blockTags ?? []).map(({ tag, content }) => `${titles[tag] ?? tag} ${joined(content)}.`);
  const text = [joined(comment?.summary ?? []), ...tags].join('\n\n').trim();
  return text.replace(/\bdocs\/([\w/-]+\.md)/g, '[$1](../$1)');
}

function demand(member, text) {
  if (text !== '') return text;
  const [{ fileName, line }] = member.sources;
  throw new Error(`${member.name} is public and needs a doc comment: src/${fileName}:${line}`);
}
