#include "encoder.h"

#include "../../store/bytes.h"

namespace henge {

namespace {

using protocol::Opcode;
using protocol::Result;
using protocol::Status;
namespace Flag = protocol::RequestFlag;

struct Head {
  uint32_t id = 0;
  Status status = Status::OK;
  uint8_t hints = 0;
  uint8_t encoding = protocol::Encoding::BYTES;
};

// Writes the header of a response whose extras and value end at `end`, and returns the response's length.
size_t finish(char* out, const Head& head, size_t extrasBytes, const char* end) {
  const auto bytes = static_cast<size_t>(end - out);
  char* at = store(out, static_cast<uint32_t>(bytes - LENGTH_BYTES));
  at = store(at, static_cast<uint8_t>(head.status));
  at = store(at, head.hints);
  at = store(at, head.encoding);
  at = store(at, static_cast<uint8_t>(extrasBytes));
  store(at, head.id);
  return bytes;
}

size_t encodeValue(char* out, const Head& head, std::string_view value) {
  char* const at = out + protocol::RESPONSE_HEADER_BYTES;
  memcpy(at, value.data(), value.size());
  return finish(out, head, 0, at + value.size());
}

char* storeMeta(char* at, const OperationResult& result) {
  return store(storeVersion(at, result.version), result.ttlMs);
}

// Whether the response has metadata (version and ttl). It describes the item that was read or written. For a missing
// key it has the last known version, so that a client that compares copies does not take an older value for the newest.
// For a caller with a fill lease, that version is its token.
bool hasMeta(const Operation& operation, const OperationResult& result) {
  if (result.status == Status::NOT_FOUND && wantsLease(operation)) return result.ttlMs != 0;
  if ((operation.flags & Flag::WANT_META) == 0) return false;
  if (result.status == Status::NOT_FOUND)
    return operation.opcode == Opcode::GET && (isCompared(operation) || !result.version.isZero());
  return result.status == Status::OK || result.status == Status::EXISTS || result.status == Status::VERSION_MISMATCH;
}

}  // namespace

char* valuePlace(char* out, const Operation& operation) {
  const bool wantsMeta = (operation.flags & Flag::WANT_META) != 0;
  const size_t epochBytes = isCompared(operation) ? sizeof(OperationResult::epoch) : 0;
  return out + protocol::RESPONSE_HEADER_BYTES + (wantsMeta ? protocol::META_BYTES : 0) + epochBytes;
}

size_t encodeResponse(char* out, uint32_t id, const Operation& operation, const OperationResult& result) {
  Head head{id, result.status, result.hints};
  char* const extras = out + protocol::RESPONSE_HEADER_BYTES;
  char* value = extras;
  if (hasMeta(operation, result)) value = storeMeta(extras, result);
  if (value != extras && !result.moment.isZero()) value = storeVersion(value, result.moment);
  const bool hasEpoch = result.status == Status::MOVED || (value != extras && isCompared(operation));
  if (hasEpoch) value = store(value, result.epoch);
  char* end = value;
  if ((result.hints & protocol::Hint::DESCRIBED) != 0) {
    head.encoding = result.encoding;
    end = value + result.valueBytes;
  } else if (result.status == Status::OK) {
    switch (traitsOf(operation.opcode).result) {
      case Result::ITEM:
        head.encoding = result.encoding;
        if ((operation.flags & Flag::NO_VALUE) == 0) end = value + result.valueBytes;
        break;
      case Result::NUMBER:
        head.encoding = result.encoding;
        end = store(value, result.number);
        break;
      case Result::LENGTH:
        end = store(value, static_cast<uint32_t>(result.number));
        break;
      case Result::NONE:
        break;
    }
  }
  return finish(out, head, static_cast<size_t>(value - extras), end);
}

void appendResponse(std::string* to, uint32_t id, const Operation& operation, const OperationResult& result,
                    std::string_view value) {
  const size_t at = to->size();
  to->resize(at + protocol::RESPONSE_HEADER_BYTES + protocol::Limit::EXTRAS_BYTES_MAX + value.size());
  char* const out = to->data() + at;
  if (operation.opcode == protocol::Opcode::CLEAR && result.status == Status::OK)
    return to->resize(at + encodeClear(out, id, markedStep(result.number)));
  value.copy(valuePlace(out, operation), value.size());
  to->resize(at + encodeResponse(out, id, operation, result));
}

size_t encodeStatus(char* out, uint32_t id, Status status) {
  return finish(out, {id, status}, 0, out + protocol::RESPONSE_HEADER_BYTES);
}

size_t encodeSentence(char* out, uint32_t id, Status status, std::string_view sentence) {
  return encodeValue(out, {id, status, 0, protocol::Encoding::UTF8}, sentence);
}

size_t encodeStale(char* out, uint32_t id, uint32_t epoch) {
  char* const extras = out + protocol::RESPONSE_HEADER_BYTES;
  return finish(out, {id, Status::STALE}, sizeof epoch, store(extras, epoch));
}

size_t encodeRecords(char* out, uint32_t id, Status status, std::string_view records) {
  return encodeValue(out, {id, status}, records);
}

size_t encodeScan(char* out, uint32_t id, uint64_t next, size_t keysBytes) {
  const char* keys = store(out + protocol::RESPONSE_HEADER_BYTES, next);
  return finish(out, {id}, CURSOR_BYTES, keys + keysBytes);
}

size_t encodeClock(char* out, uint32_t id, uint64_t nowMs, uint32_t name) {
  const char* end = store(store(out + protocol::RESPONSE_HEADER_BYTES, nowMs), name);
  return finish(out, {id}, sizeof nowMs + sizeof name, end);
}

size_t encodeClear(char* out, uint32_t id, const ClearStep& step) {
  char* const extras = out + protocol::RESPONSE_HEADER_BYTES;
  char* end = store(extras, step.next);
  end = store(end, step.horizon);
  end = store(end, step.deleted);
  return finish(out, {id}, static_cast<size_t>(end - extras), end);
}

}  // namespace henge
