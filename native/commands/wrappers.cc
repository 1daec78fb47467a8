#include "wrappers.h"

#include <algorithm>
#include <string>

#include "../store/wrapped.h"

namespace henge {

namespace {

// The time until which a value is fresh, and its encoding.
constexpr size_t FRESHNESS_BYTES = 9;
constexpr uint32_t FNV_BASIS = 0x811c9dc5;
constexpr uint32_t FNV_PRIME = 0x01000193;

}  // namespace

uint32_t wrapperBytesOf(const Record& record) {
  namespace Encoding = protocol::Encoding;
  const uint32_t valueBytes = record.valueBytes();
  uint8_t inner = record.encoding();
  uint32_t envelope = 0;
  if (inner == Encoding::TAGGED) {
    if (valueBytes < sizeof envelope) return valueBytes;
    record.copy(record.keyBytes(), sizeof envelope, reinterpret_cast<char*>(&envelope));
    if (envelope < sizeof envelope || envelope > valueBytes) return sizeof envelope;
    record.copy(record.keyBytes() + envelope - 1, 1, reinterpret_cast<char*>(&inner));
  }
  size_t bytes = envelope;
  if (inner == Encoding::CHUNKED) bytes += Unwrapped::HEAD_BYTES;
  if (inner == Encoding::FRESH_UNTIL) bytes += FRESHNESS_BYTES;
  return static_cast<uint32_t>(std::min<size_t>(bytes, valueBytes));
}

uint32_t wrapperHashOf(const Record& record) {
  std::string wrapper(std::max(wrapperBytesOf(record), 1u) - 1, 0);
  record.copy(record.keyBytes(), static_cast<uint32_t>(wrapper.size()), wrapper.data());
  uint32_t hash = FNV_BASIS;
  for (const char byte : wrapper) hash = (hash ^ static_cast<uint8_t>(byte)) * FNV_PRIME;
  return hash;
}

bool refusesTake(const Operation& take, const Record& record, char* out, OperationResult* result) {
  namespace Encoding = protocol::Encoding;
  uint8_t inner = record.encoding();
  const uint32_t wrapperBytes = hasWrapper(inner) ? wrapperBytesOf(record) : 0;
  if (wrapperBytes > 0) record.copy(record.keyBytes() + wrapperBytes - 1, 1, reinterpret_cast<char*>(&inner));
  // An app's class may fail to decode a marked value, which would then be lost. So the client reads it first.
  if ((inner & Encoding::KIND_MASK) >= Encoding::MARKED) return true;
  if (wrapperBytes == 0 || isKnownValid(take, record)) return false;
  describe(take, record, out, result);
  if (Unwrapped::of(result->encoding, {out, result->valueBytes}).encoding == Encoding::CHUNKED) *result = {};
  return true;
}

}  // namespace henge
