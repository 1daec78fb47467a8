/** The public surface that the sources declare: the types of the client, configuration keys, protocol numbers. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import ts from 'typescript';
import { ROOT } from '../../../rig/paths.js';
import { OPTIONS, variableOf } from '../../../src/daemon/config/config.js';
import * as spec from '../../../src/protocol/spec.js';

/** The source of each entry point of package.json. */
const SOURCES: Readonly<Record<string, string>> = {
  '.': 'src/index.ts',
  './testing': 'src/client/testing/index.ts',
  './opentelemetry': 'src/client/telemetry/opentelemetry.ts',
  './keyv': 'src/adapters/keyv.ts',
  './unstorage': 'src/adapters/unstorage.ts',
  './bentocache': 'src/adapters/bentocache.ts',
  './session': 'src/adapters/session/index.ts',
  './rate-limit': 'src/adapters/rate-limit/index.ts',
  './next': 'src/adapters/next/index.ts',
};
/** Reaches `ConnectOptions.compression.method` and its values. */
const DEPTH_MAX = 2;

export function declaredSurface(): string[] {
  const { Opcode, Status, RequestFlag, Hint, EventKind, Encoding, Role, ItemKind, Feature } = spec;
  const groups = Object.entries({ Opcode, Status, RequestFlag, Hint, EventKind, Encoding, Role, ItemKind, Feature });
  return [
    ...exported(),
    ...OPTIONS.flatMap(({ name }) => [`config ${name}`, `config ${variableOf(name)}`]),
    ...groups.flatMap(([group, numbers]) =>
      Object.entries(numbers).map(([name, number]) => `protocol ${group}.${name} = ${number}`),
    ),
  ];
}

function exported(): string[] {
  const { exports } = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8')) as { exports: object };
  const entries = Object.entries(SOURCES).filter(([entry]) => entry in exports);
  const options = { module: ts.ModuleKind.NodeNext, target: ts.ScriptTarget.ESNext, strict: true, types: [] };
  const program = ts.createProgram(
    entries.map(([, source]) => join(ROOT, source)),
    options,
  );
  const checker = program.getTypeChecker();
  return entries.flatMap(([entry, source]) => {
    const module = checker.getSymbolAtLocation(program.getSourceFile(join(ROOT, source)) as ts.Node) as ts.Symbol;
    return checker.getExportsOfModule(module).flatMap((named) => {
      const symbol = named.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(named) : named;
      const path = `export ${join('henge', entry)} ${named.name}`;
      const isTypeOnly = named.declarations?.some(ts.isTypeOnlyExportDeclaration);
      const isValue = (symbol.flags & ts.SymbolFlags.Value) !== 0 && !isTypeOnly;
      return [
        path,
        ...partsOf(checker, checker.getDeclaredTypeOfSymbol(symbol), path),
        ...(isValue ? [`${path} value`, ...partsOf(checker, checker.getTypeOfSymbol(symbol), `${path} value`)] : []),
      ];
    });
  });
}

/** The public members of a type, and the strings that it allows. */
function partsOf(checker: ts.TypeChecker, type: ts.Type, path: string, depth = 0): string[] {
  if (type.isUnionOrIntersection()) return type.types.flatMap((one) => partsOf(checker, one, path, depth));
  if (type.isStringLiteral()) return [`${path} = '${type.value}'`];
  // An instance of a class is listed under the name of its class.
  if (depth === DEPTH_MAX + 1 || (depth > 0 && type.isClass())) return [];
  const element = checker.isArrayType(type) ? type.getNumberIndexType() : undefined;
  if (element !== undefined) return partsOf(checker, element, `${path}[]`, depth);
  return checker
    .getPropertiesOfType(type)
    .filter(isPublic)
    .flatMap((member) => {
      // The name of a member such as [Symbol.asyncDispose] ends with a number that the compiler chooses.
      const inner = `${path}.${member.name.replace(/^__(@\w+)@\d+$/, '$1')}`;
      return [inner, ...partsOf(checker, checker.getTypeOfSymbol(member), inner, depth + 1)];
    });
}

function isPublic({ name, declarations = [] }: ts.Symbol): boolean {
  const isShown = (declaration: ts.Declaration): boolean =>
    declaration.getSourceFile().fileName.startsWith(join(ROOT, 'src')) &&
    (ts.getCombinedModifierFlags(declaration) & ts.ModifierFlags.NonPublicAccessibilityModifier) === 0 &&
    !ts.getJSDocTags(declaration).some(({ tagName }) => tagName.text === 'internal');
  return !/^#|^__@\w+Brand@/.test(name) && declarations.some(isShown);
}
