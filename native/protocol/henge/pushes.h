// Encodes the frames that a subscriber of channels gets: docs/internals/protocol.md, "Channels".
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace henge {

struct MessageHead {
  std::string_view channel;
  size_t valueBytes;
  uint8_t encoding;
  uint64_t origin;
  uint64_t number;
};

// A message's frame up to its value.
void appendMessageHead(std::string* to, const MessageHead& head);
void appendGap(std::string* to);
// The response to LISTEN or UNLISTEN.
void appendListened(std::string* to, uint32_t id, bool isInDoubt);

}  // namespace henge
