/**
 * src/protocol writes and reads the golden bytes of docs/internals/protocol.md. native/test/golden_test.cc reads the
 * same files.
 */
import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import {
  readHelloResponse,
  readRequest,
  readResponse,
  requestFrame,
  responseFrame,
} from '../../../src/protocol/index.js';

interface RequestVector {
  readonly name: string;
  readonly meaning: string;
  readonly opcode: number;
  readonly flags: number;
  readonly deadlineMs: number;
  readonly id: number;
  readonly encoding: number;
  readonly extras: string;
  readonly key: string;
  readonly value: string;
  readonly hex: string;
}

interface ResponseVector {
  readonly name: string;
  readonly meaning: string;
  readonly status: number;
  readonly hints: number;
  readonly encoding: number;
  readonly id: number;
  readonly extras: string;
  readonly value: string;
  readonly hex: string;
}

function vectors<T>(name: string): T[] {
  return JSON.parse(readFileSync(new URL(`../../vectors/${name}.json`, import.meta.url), 'utf8'));
}

const bytes = (hex: string) => Buffer.from(hex, 'hex');

describe('golden requests', () => {
  it.each(vectors<RequestVector>('requests'))('$name: $meaning', ({ name: _, meaning: __, hex, ...fields }) => {
    const frame = { ...fields, extras: bytes(fields.extras), key: bytes(fields.key), value: bytes(fields.value) };
    expect(requestFrame(frame).toString('hex')).toBe(hex);
    expect(readRequest(bytes(hex), 0)).toEqual(frame);
  });
});

describe('golden responses', () => {
  it.each(vectors<ResponseVector>('responses'))('$name: $meaning', ({ name: _, meaning: __, hex, ...fields }) => {
    const frame = { ...fields, extras: bytes(fields.extras), value: bytes(fields.value) };
    expect(responseFrame(frame).toString('hex')).toBe(hex);
    expect(readResponse(bytes(hex), 0)).toEqual(frame);
  });

  it('the response to a hello has version, node number, epoch and limits', () => {
    const response = vectors<ResponseVector>('responses').find(({ name }) => name === 'hello-answer');
    expect(readHelloResponse(bytes(response?.extras ?? ''))).toEqual({
      version: 1,
      features: 0,
      nodeNumber: 2,
      epoch: 7,
      valueBytesMax: 1_048_576,
      frameBytesMax: 1_114_191,
    });
  });
});

describe('docs/internals/protocol.md', () => {
  const documented = readFileSync(new URL('../../../docs/internals/protocol.md', import.meta.url), 'utf8');
  const known = new Set(
    [...vectors<RequestVector>('requests'), ...vectors<ResponseVector>('responses')].map((v) => v.hex),
  );

  it('shows no example that is not a golden vector', () => {
    const examples = [...documented.matchAll(/^ {4}((?:[0-9a-f]{2} *)+)$/gm)].map(([, hex = '']) =>
      hex.replaceAll(' ', ''),
    );
    expect(examples.length).toBeGreaterThan(5);
    for (const example of examples) expect(known, example).toContain(example);
  });
});
