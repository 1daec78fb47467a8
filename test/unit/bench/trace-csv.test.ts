import fc from 'fast-check';
import { expect, test } from 'vitest';
import { csvRequests } from '../../../src/bench/workload/trace-csv.js';
import { decodeText } from '../../../src/daemon/system/text.js';

const read = (text: string) => [...csvRequests(decodeText(Buffer.from(text)))];

test.each([
  '\uFEFF512,7\r\n4096,9\r\n',
  '"512","7"\n"4096","9"',
  'sep=;\n512;7\n;\n\n4096; 9\n',
  '512.0\t7\n4096.0\t9',
  'size,id\n5.12E+02,7\n4.096E+03,9',
  'id,size\n7,512\nid,size\n9,4096',
  'Requests of Monday\n\nTime;Key;Size (bytes)\n1;7;512\n2;9;4096',
  '# size,id\n512,7\n# a note\n4096,9',
])('%j is two requests', (text) => {
  expect(read(text)).toEqual([
    { size: 512, id: '7' },
    { size: 4096, id: '9' },
  ]);
});

test('64-bit ids and text keys stay apart', () => {
  const ids = ['18446744073709551614', '18446744073709551615', 'user:1', 'key'];
  expect(read(ids.map((id) => `1,${id}`).join('\n')).map(({ id }) => id)).toEqual(ids);
});

test('any quoted key is read back', () => {
  const row = fc.record({ size: fc.nat(), id: fc.string().map((id) => `k${id}k`) });
  fc.assert(
    fc.property(fc.array(row, { minLength: 1 }), fc.constantFrom(',', ';', '\t'), (rows, delimiter) => {
      const lines = rows.map(({ size, id }) => `${size}${delimiter}"${id.replaceAll('"', '""')}"`);
      expect(read(lines.join('\n'))).toEqual(rows);
    }),
  );
});

test.each([
  ['512,7\n512', /line 2: "512" has no id/],
  ['512;7\n1.024;8', /line 2: the size "1.024" is not a whole number/],
  ['512,1.84467E+19', /line 1: the id 1.84467E\+19 was rounded/],
  ['a,b\n512,7', /line 1: the size "a"/],
])('%j is refused', (text, message) => expect(() => read(text)).toThrow(message));
