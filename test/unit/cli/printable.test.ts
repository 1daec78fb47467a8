import { expect, test } from 'vitest';
import { harmless, printableLine, printableOutput } from '../../../src/formats/printable.js';

const ACTIVE = '\0\x07\b\r\x1b\x7f\x85\x9b\u061c\u200e\u200f\u2028\u2029\u202a\u202e\u2066\u2069';

test.each([printableLine, harmless, printableOutput])('%o spells out controls, and leaves letters', (show) => {
  expect(show(ACTIVE)).toMatch(/^(\\[xu][\da-f]+){17,}$/);
  expect(show('größe שלום 👩‍💻')).toBe('größe שלום 👩‍💻');
});

test('a name stays on one line, and only output keeps its colours', () => {
  const text = '\x1b[31ma\n\x1b[2J';
  expect(printableLine(text)).toBe('\\x1b[31ma\\x0a\\x1b[2J');
  expect(harmless(text)).toBe('\\x1b[31ma\n\\x1b[2J');
  expect(printableOutput(text)).toBe('\x1b[31ma\n\\u001b[2J');
});

test('printed JSON keeps its meaning', () => {
  const value = { [ACTIVE]: [...ACTIVE].join('\\') };
  expect(JSON.parse(printableOutput(JSON.stringify(value, undefined, 2)))).toEqual(value);
});
