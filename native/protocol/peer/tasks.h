// The frames of forwarding connections, besides clients' requests and their responses.
//
//   TASKS      extras: u8 level of the writes; value: a batch (commands/redis/job.h). Response's value: its outcomes
//   farewell   a response with id 0 and the hint FAREWELL: requests without a response did not run, and none will
#pragma once

#include <string>
#include <string_view>

#include "../../commands/redis/results.h"

namespace henge {

// The longest frame on a forwarding connection: the largest result, with room for those before it and for a last part.
constexpr size_t FORWARDED_BYTES_MAX = redis::RESULT_BYTES_MAX + 20 * 1024 * 1024;

void appendTasks(std::string* to, uint32_t id, uint8_t level, std::string_view batch);
// It may take the memory of *outcomes.
void appendOutcomes(std::string* to, uint32_t id, std::string* outcomes);
// Appends a client's request under another id, with its checked flags and with what is left of its deadline.
void appendRelayed(std::string* to, std::string_view frame, uint32_t id, uint8_t flags, uint16_t deadlineMs);
// Appends the response to such a request under the client's id.
void appendRelayedResponse(std::string* to, std::string_view frame, uint32_t id);
std::string farewellFrame();

}  // namespace henge
