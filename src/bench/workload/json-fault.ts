/** Finds where a text stops being JSON. The errors of `JSON.parse` give no position for an unexpected token. */

const TOKEN = /[{}[\],:]|"[^"\\\n]*(?:\\.[^"\\\n]*)*"|[\w.+-]+/y;
const SPACE = /[ \t\r\n]*/y;

/** The offset of the first token that cannot be, or of the end if it comes too early. Undefined for valid JSON. */
export function jsonFault(text: string): number | undefined {
  const closers: string[] = [];
  let expected: 'value' | 'name' | 'colon' | 'comma' = 'value';
  let previous = '';
  for (let end = 0; ; end = TOKEN.lastIndex) {
    SPACE.lastIndex = end;
    SPACE.test(text);
    const at = SPACE.lastIndex;
    if (at === text.length) return expected === 'comma' && closers.length === 0 ? undefined : end;
    TOKEN.lastIndex = at;
    const token = TOKEN.exec(text)?.[0] ?? '';
    if (token === closers.at(-1) && (expected === 'comma' || previous === '{' || previous === '[')) {
      closers.pop();
      expected = 'comma';
    } else if (expected === 'value' && (token === '{' || token === '[')) {
      closers.push(token === '{' ? '}' : ']');
      expected = token === '{' ? 'name' : 'value';
    } else if (expected === 'value' && isScalar(token)) expected = 'comma';
    else if (expected === 'name' && token.startsWith('"') && isScalar(token)) expected = 'colon';
    else if (expected === 'colon' && token === ':') expected = 'value';
    else if (expected === 'comma' && token === ',' && closers.length > 0)
      expected = closers.at(-1) === '}' ? 'name' : 'value';
    else return at;
    previous = token;
  }
}

function isScalar(token: string): boolean {
  try {
    JSON.parse(token);
    return true;
  } catch {
    return false;
  }
}
