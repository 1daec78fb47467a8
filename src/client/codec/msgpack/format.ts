/**
 * MessagePack's first bytes (https://github.com/msgpack/msgpack/blob/master/spec.md), and the extensions of the library
 * msgpackr, by which released clients read values. docs/internals/protocol.md, section 7, has the layouts.
 *
 * The client has its own codec because a cache mostly reads. It reads lists of rows four times as fast as msgpackr
 * reads plain maps. Against msgpackr's records it reads small values faster, and writes all of them more slowly
 * (`npm run bench -- codec`). It writes `strict` values too: their checks need this walk over the value anyway, so the
 * package would add code and remove none.
 */

export const Token = {
  RECORD: 0x40,
  FIXMAP: 0x80,
  FIXARRAY: 0x90,
  FIXSTR: 0xa0,
  NIL: 0xc0,
  BUNDLED: 0xc1,
  FALSE: 0xc2,
  TRUE: 0xc3,
  BIN8: 0xc4,
  EXT8: 0xc7,
  EXT16: 0xc8,
  FLOAT64: 0xcb,
  UINT8: 0xcc,
  UINT64: 0xcf,
  INT8: 0xd0,
  INT64: 0xd3,
  FIXEXT1: 0xd4,
  FIXEXT4: 0xd6,
  FIXEXT8: 0xd7,
  STR8: 0xd9,
  ARRAY16: 0xdc,
  MAP16: 0xde,
} as const;

export const Extension = {
  UNDEFINED: 0x00,
  BIGINT: 0x42,
  BUNDLE: 0x62,
  ERROR: 0x65,
  RECORD: 0x72,
  SET: 0x73,
  TYPED_ARRAY: 0x74,
  REGEXP: 0x78,
  TIMESTAMP: 0xff,
} as const;

/** The position in this list is the first byte of the extension TYPED_ARRAY. */
export const TYPED_ARRAYS = [
  Int8Array,
  Uint8Array,
  Uint8ClampedArray,
  Int16Array,
  Uint16Array,
  Int32Array,
  Uint32Array,
  Float32Array,
  Float64Array,
  BigInt64Array,
  BigUint64Array,
] as const;
export const ARRAY_BUFFER_CODE = 16;
export const DATA_VIEW_CODE = 17;

/** Most shapes of records in one value: the bytes 0x40 to 0x7f refer to them. */
export const SHAPES_MAX = 64;
/** An object with more keys is probably a dictionary, whose keys no other object has. */
export const RECORD_KEYS_MAX = 128;
