// Encodes results as replies in RESP2 or RESP3.
#pragma once

#include <initializer_list>
#include <string>

#include "../../commands/redis/results.h"

namespace henge::resp {

// The most bytes of a reply's part besides Part::bytes.
constexpr size_t PART_HEAD_BYTES = 32;

// Returns the end of what it wrote. The part's bytes may be in the output, from PART_HEAD_BYTES on.
// HOT: once for each command; no allocation.
char* encodePart(char* out, const redis::Part& part, uint8_t version);
// Takes parts from the front of *result until they have `bytes`, and appends them. Returns their number.
size_t appendParts(std::string* to, std::string_view* result, size_t bytes, uint8_t version);
// Appends a message for a subscriber.
void appendPush(std::string* to, std::initializer_list<std::string_view> words, uint8_t version);

}  // namespace henge::resp
