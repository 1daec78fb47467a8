/** Asks TypeScript's checker for the types of the source, from which the pages take codes and JSON fields. */
import { fileURLToPath } from 'node:url';
import ts from 'typescript';

const pathOf = (file) => fileURLToPath(new URL(`../${file}`, import.meta.url));

/** @param {string[]} names each like `src/usage/report.ts#UsageNote`, for a declaration at the top of that file */
export function loadTypes(names) {
  const { config } = ts.readConfigFile(pathOf('tsconfig.json'), ts.sys.readFile);
  const { options } = ts.convertCompilerOptionsFromJson(config.compilerOptions, pathOf(''));
  const files = names.map((name) => pathOf(name.split('#')[0]));
  const program = ts.createProgram(files, { ...options, typeRoots: [pathOf('node_modules/@types')] });
  const checker = program.getTypeChecker();

  /** The name may end in a property, like `UsageNote.code`. A function stands for its result. */
  function typeOf(name) {
    const [file, path] = name.split('#');
    const [declared, property] = path.split('.');
    const node = program.getSourceFile(pathOf(file))?.statements.find((one) => one.name?.text === declared);
    if (node === undefined) throw new Error(`${file} does not declare ${declared}`);
    const type = ts.isFunctionDeclaration(node)
      ? checker.getSignatureFromDeclaration(node).getReturnType()
      : checker.getTypeAtLocation(node);
    return property === undefined ? type : checker.getTypeOfSymbol(type.getProperty(property));
  }

  function stringsOf(name) {
    const type = typeOf(name);
    const members = type.isUnion() ? type.types : [type];
    if (!members.every((one) => one.isStringLiteral())) throw new Error(`${name} must be a union of string literals`);
    return members.map(({ value }) => value);
  }

  return { checker, typeOf, stringsOf };
}
