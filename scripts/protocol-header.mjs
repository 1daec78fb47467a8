/**
 * Generates the C++ headers of the protocol, so that it has one source: native/store/spec.h from the numbers in
 * src/protocol/spec.ts, and native/store/opcodes.h from the table in src/protocol/opcodes.ts.
 *
 * The script transpiles and imports these files instead of parsing them, so C++ gets the values that TypeScript sees.
 * The headers are committed, so building the addon needs no TypeScript.
 *
 *   node scripts/protocol-header.mjs           write the headers that differ
 *   node scripts/protocol-header.mjs --check   exit with 1 if one differs
 */
import { readFile, writeFile } from 'node:fs/promises';
import { fileURLToPath } from 'node:url';
import ts from 'typescript';

const SPEC = new URL('../src/protocol/spec.ts', import.meta.url);
const TABLE = new URL('../src/protocol/opcodes.ts', import.meta.url);

/** Closed sets of numbers: the compiler is to notice when a switch forgets one. */
const ENUM_CLASSES = new Set(['Opcode', 'Status']);
/** JavaScript negotiates versions, and pushes topologies. */
const NOT_NATIVE = new Set(['PROTOCOL_VERSION_MIN', 'TOPOLOGY_DELTAS']);

/** The C++ type of each column of the table of operations. */
const COLUMNS = {
  kind: 'RequestKind',
  extrasBytes: 'uint8_t',
  key: 'Presence',
  value: 'Presence',
  flags: 'uint8_t',
  right: 'Right',
  feature: 'uint32_t',
  needsFeatureIf: 'uint16_t',
  change: 'Change',
  result: 'Result',
  timed: 'Timed',
  crossesRegions: 'bool',
  localFlag: 'uint8_t',
  isConditionalIf: 'uint16_t',
  usesItemIf: 'uint16_t',
  dependsOnItemIf: 'uint16_t',
};
/** Enums of the opcodes that one switch dispatches, with their kinds. */
const DISPATCHED = {
  KeyOpcode: ['OPERATION'],
  WalkOpcode: ['WALK'],
  ChannelOpcode: ['CHANNEL'],
  PeerOpcode: ['REPLICATE', 'NODES'],
};

const specUrl = await moduleUrlOf(SPEC);
const spec = await import(specUrl);
await update('spec.h', render(spec));
await update('opcodes.h', renderTable(await import(await moduleUrlOf(TABLE, specUrl)), spec));

async function update(name, wanted) {
  const header = fileURLToPath(new URL(`../native/store/${name}`, import.meta.url));
  if (wanted === (await readFile(header, 'utf8').catch(() => ''))) return;
  if (process.argv.includes('--check')) {
    console.error(`${header} is stale. Run: node scripts/protocol-header.mjs`);
    process.exitCode = 1;
  } else {
    await writeFile(header, wanted);
    console.log(`wrote ${header}`);
  }
}

/** A file of src/protocol as a data URL, which can import only other URLs. */
async function moduleUrlOf(file, specUrl = '') {
  const source = await readFile(file, 'utf8');
  const { outputText } = ts.transpileModule(source.replace("'./spec.js'", `'${specUrl}'`), {
    compilerOptions: { module: ts.ModuleKind.ESNext, target: ts.ScriptTarget.ES2022 },
  });
  return `data:text/javascript;base64,${Buffer.from(outputText).toString('base64')}`;
}

function renderTable({ ENUMS, ALWAYS, OPCODES }, { Opcode }) {
  const enumOf = (name, members) => [`enum class ${name} : uint8_t {`, ...members.map((one) => `  ${one},`), '};', ''];
  const opcodesOf = (kinds) => Object.keys(OPCODES).filter((name) => kinds.includes(OPCODES[name].kind));
  const row = ([name, traits]) => [
    '  {',
    `    Traits& row = table[${hex(Opcode[name])}];`,
    `    row.name = "${name.toLowerCase()}";`,
    ...Object.entries(traits).flatMap(([column, value]) =>
      value ? `    row.${column} = ${cell(column, value)};` : [],
    ),
    '  }',
  ];
  const cell = (column, value) => {
    if (typeof value === 'string') return `${COLUMNS[column]}::${value}`;
    return typeof value === 'number' && column !== 'extrasBytes' ? hex(value) : value;
  };
  return `${[
    '// The table of operations. Generated from src/protocol/opcodes.ts, which explains the columns, by',
    '// scripts/protocol-header.mjs; do not edit.',
    '#pragma once',
    '',
    '#include <array>',
    '#include <cstdint>',
    '',
    '#include "spec.h"',
    '',
    'namespace henge::protocol {',
    '',
    ...Object.entries(ENUMS).flatMap(([name, words]) => enumOf(name, words)),
    '// A switch over one of these has no default, so the compiler notices a missing opcode.',
    ...Object.entries(DISPATCHED).flatMap(([name, kinds]) =>
      enumOf(
        name,
        opcodesOf(kinds).map((member) => `${member} = ${hex(Opcode[member])}`),
      ),
    ),
    'struct Traits {',
    '  const char* name = "";',
    ...Object.entries(COLUMNS).map(([column, type]) => `  ${type} ${column}{};`),
    '};',
    '',
    'constexpr std::array<Traits, 256> makeTraits() {',
    '  std::array<Traits, 256> table{};',
    ...Object.entries(OPCODES).flatMap(row),
    '  return table;',
    '}',
    '',
    '// By opcode. A byte that is no opcode has the kind BROKEN.',
    'inline constexpr std::array<Traits, 256> TRAITS = makeTraits();',
    '',
    'constexpr const Traits& traitsOf(Opcode opcode) { return TRAITS[static_cast<uint8_t>(opcode)]; }',
    '',
    '// Whether a column that ends in `If` is true of a request with these flags.',
    `constexpr bool holds(uint16_t column, uint8_t flags) { return ((flags | ${hex(ALWAYS)}) & column) != 0; }`,
    '',
    '}  // namespace henge::protocol',
  ].join('\n')}\n`;
}

function render(spec) {
  const nativeEntries = (object) => Object.entries(object).filter(([name]) => !NOT_NATIVE.has(name));
  const entries = nativeEntries(spec).sort(([a], [b]) => (a < b ? -1 : 1));
  const scalars = entries.filter(([, value]) => typeof value === 'number');
  const groups = entries.filter(([, value]) => typeof value === 'object');
  return `${[
    '// The wire protocol in numbers. Generated from src/protocol/spec.ts by scripts/protocol-header.mjs; do not edit.',
    '#pragma once',
    '',
    '#include <cstdint>',
    '',
    'namespace henge::protocol {',
    '',
    ...scalars.map(([name, value]) => size(name, value)),
    ...groups.flatMap(([name, members]) => ['', ...group(name, nativeEntries(members))]),
    '',
    '}  // namespace henge::protocol',
  ].join('\n')}\n`;
}

function group(name, members) {
  const areBytes = members.every(([, value]) => value < 2 ** 8);
  if (ENUM_CLASSES.has(name)) {
    return [
      `enum class ${name} : uint8_t {`,
      ...members.map(([member, value]) => `  ${member} = ${hex(value)},`),
      '};',
    ];
  }
  return [
    `namespace ${name} {`,
    ...members.map(([member, value]) =>
      areBytes ? `constexpr uint8_t ${member} = ${hex(value)};` : size(member, value),
    ),
    `}  // namespace ${name}`,
  ];
}

/** A size, a limit or a magic number: decimal, as wide as it must be. */
function size(name, value) {
  if (!Number.isSafeInteger(value) || value < 0)
    throw new RangeError(`${name} = ${value} cannot be carried by the wire`);
  return `constexpr ${value < 2 ** 32 ? 'uint32_t' : 'uint64_t'} ${name} = ${value};`;
}

function hex(value) {
  return `0x${value.toString(16).padStart(2, '0')}`;
}
