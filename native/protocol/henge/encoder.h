// Encodes responses of the binary protocol. Pure functions, which write into a buffer that has enough room.
//
// A GET's value is copied only once, by the store, into the response's frame: valuePlace() says where, before the
// response is known, and encodeResponse() writes the rest around it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "../../commands/clears.h"
#include "../../store/spec.h"
#include "../../store/types.h"

namespace henge {

constexpr size_t CURSOR_BYTES = 8;

// Bytes before the keys in a response to SCAN.
constexpr size_t SCAN_OVERHEAD_BYTES = protocol::RESPONSE_HEADER_BYTES + CURSOR_BYTES;

// Where Worker::execute puts the value of a response that begins at `out`.
char* valuePlace(char* out, const Operation& operation);

// HOT: each of these writes one whole response at `out` and returns its length. No allocation; copies no value.
size_t encodeResponse(char* out, uint32_t id, const Operation& operation, const OperationResult& result);
size_t encodeStatus(char* out, uint32_t id, protocol::Status status);

// Appends a response whose value is not in its place yet.
void appendResponse(std::string* to, uint32_t id, const Operation& operation, const OperationResult& result,
                    std::string_view value);

// A response with a sentence that tells a person what was wrong.
size_t encodeSentence(char* out, uint32_t id, protocol::Status status, std::string_view sentence);

// Tells a peer that it does not lead the slot. `epoch` is this node's.
size_t encodeStale(char* out, uint32_t id, uint32_t epoch);

// Responds with a value that consists of records: an item's (QUERY), or uses of items (USED).
size_t encodeRecords(char* out, uint32_t id, protocol::Status status, std::string_view records);

// Responds to a step of SCAN, whose keys are at keysPlace(out) already: `keysBytes` bytes.
inline char* keysPlace(char* out) { return out + SCAN_OVERHEAD_BYTES; }
size_t encodeScan(char* out, uint32_t id, uint64_t next, size_t keysBytes);

size_t encodeClock(char* out, uint32_t id, uint64_t nowMs, uint32_t name);

size_t encodeClear(char* out, uint32_t id, const ClearStep& step);

}  // namespace henge
