import { expect, it } from 'vitest';
import { readable } from '../../../src/daemon/log/log.js';

const time = '2026-01-02T03:04:05.678Z';

it('a terminal shows an event in one line, without what is the same in every line', () => {
  const line = JSON.stringify({ level: 'warn', time, node: 'a', pid: 7, event: 'lost', peer: 'b', msg: 'b is lost' });
  expect(readable(line)).toMatch(/^\d\d:\d\d:05 WARN: b is lost \(peer: "b"\)\n$/);
});

it('a terminal shows where an error happened', () => {
  const line = JSON.stringify({ level: 'info', time, msg: 'the node ends', err: { stack: 'Error: no\n    at one' } });
  expect(readable(line)).toMatch(/^\d\d:\d\d:05 the node ends\nError: no\n {4}at one\n$/);
});

it('a terminal is sent no control characters and no forged lines, whoever chose the text', () => {
  const msg = 'a wrong password for \u001b]52;c;cm0=\u0007\n12:00:00 all is well\u009b2J came from 10.0.0.1';
  const shown = readable(JSON.stringify({ level: 'info', time, msg, user: '\u009b2J' }));
  expect(shown.slice(9)).toBe(
    'a wrong password for \\x1b]52;c;cm0=\\x07\\n12:00:00 all is well\\x9b2J came from 10.0.0.1 (user: "\\x9b2J")\n',
  );
});
