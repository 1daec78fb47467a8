// Reads and writes little-endian integers and versions at any alignment. The wire and every machine we run on have the
// same byte order.
#pragma once

#include <cstdint>
#include <cstring>
#include <type_traits>

#include "types.h"

namespace henge {

static_assert(__BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__, "the wire is little-endian, and so must the machine be");

constexpr size_t LENGTH_BYTES = 4;  // a frame begins with the length of the rest
constexpr size_t OPCODE_AT = 4;     // offsets in a request: its opcode,
constexpr size_t FLAGS_AT = 5;      // its flags (the hints of a response),
constexpr size_t ID_AT = 8;         // and its id

template <typename T>
inline T load(const char* from) {
  static_assert(std::is_integral_v<T>, "only integers travel");
  T value;
  memcpy(&value, from, sizeof value);
  return value;
}

// Returns the position behind the value.
template <typename T>
inline char* store(char* to, T value) {
  static_assert(std::is_integral_v<T>, "only integers travel");
  memcpy(to, &value, sizeof value);
  return to + sizeof value;
}

// Writes VERSION_BYTES bytes. The last two are 0, or say something else about an item.
inline char* storeVersion(char* to, const Version& version, uint16_t last = 0) {
  to = store(to, version.time);
  to = store(to, version.epoch);
  to = store(to, version.node);
  return store(to, last);
}

inline Version loadVersion(const char* from) {
  Version version;
  version.time = load<uint64_t>(from);
  version.epoch = load<uint32_t>(from + 8);
  version.node = load<uint16_t>(from + 12);
  return version;
}

}  // namespace henge
