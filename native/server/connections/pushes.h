// The messages for a Redis client that wait for its earlier replies. Each goes between two replies, never inside one.
#pragma once

#include <cstdint>
#include <vector>

#include "growing_buffer.h"

namespace henge {

class Pushes {
 public:
  bool isEmpty() const { return bytes_.isEmpty(); }
  size_t size() const { return bytes_.size(); }
  size_t heldBytes() const { return bytes_.heldBytes(); }

  // Adds an encoded message, which goes before the reply to the command of this number. The numbers never fall.
  void add(uint64_t before, std::string_view message) {
    if (runs_.empty() || runs_.back().before != before) runs_.push_back({before, 0});
    runs_.back().bytes += message.size();
    bytes_.append(message);
  }
  // Moves up to `bytesMax` of the messages that go before the reply to this command. Returns their length.
  size_t take(uint64_t command, size_t bytesMax, GrowingBuffer* to) {
    if (runs_.empty() || runs_.front().before > command) return 0;
    const size_t bytes = std::min(runs_.front().bytes, bytesMax);
    to->append(bytes_.view().substr(0, bytes));
    bytes_.consume(bytes);
    runs_.front().bytes -= bytes;
    if (runs_.front().bytes == 0) runs_.erase(runs_.begin());
    return bytes;
  }

 private:
  struct Run {
    uint64_t before;
    size_t bytes;
  };

  GrowingBuffer bytes_{0};
  std::vector<Run> runs_;  // at most one for each command without a reply, and one more
};

}  // namespace henge
