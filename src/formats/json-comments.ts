/** JSON that people write: it may have `//` and block comments, and its errors need a position. */
import { applyEdits, createScanner, modify, type ParseError, parse, parseTree, visit } from 'jsonc-parser';

/** A comment that cannot be part of a plain YAML value stands at the start of its line, or after one of these. */
const BEFORE_COMMENT = /^$|[,{}[\]"]$/;

/**
 * The text with spaces in place of its comments, so that errors keep their lines and columns. YAML stays as it is,
 * although it may have `//` outside of quotes, as in `{ registry: etcd:http://etcd }`.
 */
export function withoutComments(text: string): string {
  if (!/\/[/*]/.test(text)) return text;
  const errors: ParseError[] = [];
  parse(text, errors, { allowTrailingComma: true });
  const isJson = errors.length === 0;
  const scanner = createScanner(text);
  const parts: string[] = [];
  /** The last token of the present line. */
  let previous = '';
  let isOpened = isJson;
  for (let start = 0; start < text.length; start = scanner.getPosition()) {
    scanner.scan();
    const token = text.slice(start, scanner.getPosition());
    const isComment = /^(\/\/|\/\*.*\*\/$)/s.test(token) && (isJson || BEFORE_COMMENT.test(previous));
    parts.push(isComment ? token.replace(/[^\n]/g, ' ') : token);
    if (token === '\n') previous = '';
    if (isComment || token.trim() === '') continue;
    if (!isOpened && token !== '{' && token !== '[') return text;
    isOpened = true;
    previous = token;
  }
  return parts.join('');
}

/**
 * The offset of the first token that is not JSON, or of the end if it comes too early. Undefined for valid JSON. The
 * errors of `JSON.parse` give no position for an unexpected token.
 */
export function jsonFault(text: string): number | undefined {
  let fault: number | undefined;
  try {
    visit(text, { onError: (_, offset) => (fault ??= offset) }, { disallowComments: true });
  } catch (error) {
    // The parser recurses, so thousands of open brackets overflow the stack.
    if (!(error instanceof RangeError)) throw error;
    return fault ?? 0;
  }
  return fault === text.length ? text.trimEnd().length : fault;
}

/** The keys that an object of valid JSON has more than once. `JSON.parse` silently takes the last. */
export function repeatedKeys(text: string): string[] {
  const open: Set<string>[] = [];
  const repeated: string[] = [];
  visit(text, {
    onObjectBegin: () => void open.push(new Set()),
    onObjectEnd: () => void open.pop(),
    onObjectProperty: (key) => void (open.at(-1)?.has(key) ? repeated.push(key) : open.at(-1)?.add(key)),
  });
  return repeated;
}

/** Sets an entry of a JSON object, or removes it if `value` is undefined. The comments around it stay. */
export function withEntry(text: string, name: string, value: unknown): string {
  const formattingOptions = { insertSpaces: true, tabSize: 2 };
  const entries = parseTree(text)?.children ?? [];
  const [entry, twin] = entries.filter(({ children }) => children?.[0]?.value === name);
  // JSON allows a name twice, and readers take the last. So all others go first.
  if (value !== undefined && twin === undefined)
    return applyEdits(text, modify(text, [name], value, { formattingOptions }));
  if (entry === undefined) return text;
  // `modify` would also remove the comments before the next entry.
  const { offset, length } = entry;
  const plain = withoutComments(text);
  const comma = entry === entries.at(-1) ? plain.lastIndexOf(',', offset) : plain.indexOf(',', offset + length);
  const cuts = [{ offset, length }, ...(comma < 0 ? [] : [{ offset: comma, length: 1 }])];
  return withEntry(
    applyEdits(
      text,
      cuts.map((cut) => ({ ...cut, content: '' })),
    ),
    name,
    value,
  );
}
