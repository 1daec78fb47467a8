// One time slice of a connection: the bytes of one read are run, and their responses are written to one buffer.
#pragma once

#include <array>

#include "../../commands/budget.h"
#include "../../store/layout.h"
#include "connection.h"

namespace henge {

namespace OutputFlag {
constexpr uint32_t MORE = 1;    // frames wait: send the output, then call execute() for this connection without bytes
constexpr uint32_t CLOSE = 2;   // send the output, then close the connection
constexpr uint32_t BEHIND = 4;  // the other node has a newer epoch; its frames wait until that is installed
constexpr uint32_t WAIT = 8;    // requests wait for responses of other nodes or of JavaScript, which resume it
}  // namespace OutputFlag

struct TimeSlice {
  // Operations prepared together. Prefetching pays most with 8 to 16, and less with 64.
  static constexpr size_t BATCH = 16;
  // No batch of requests begins later in a quantum, whatever its budget. Some hundred ordinary ones take as long.
  static constexpr uint64_t SLICE_NS = 100'000;

  TimeSlice(Clock itsClock, size_t itsFrameBytesMax) : clock(std::move(itsClock)), frameBytesMax(itsFrameBytesMax) {}

  // Whether a further request may begin: the output has room for the largest response, and the budget for more work.
  bool hasRoom() const { return static_cast<size_t>(end - out) >= frameBytesMax && !budget.isLow(); }
  bool isSliceOver() const { return budget.isLow() || clock() - beganNs > SLICE_NS; }
  bool mayGoOn() const { return flags == 0 && connection->mayRun(); }

  const Clock clock;
  const size_t frameBytesMax;  // of requests and of responses, as the response to HELLO says
  Connection* connection = nullptr;
  char* out = nullptr;
  char* end = nullptr;
  uint32_t flags = 0;  // OutputFlag
  Budget budget{clock};
  std::string* spare = nullptr;  // has the bytes that are running; a large frame may take it (commands/buffers.h)
  uint64_t beganNs = 0;
  uint64_t nowMs = 0;
  std::array<uint32_t, TIMED> ran = {};  // requests that got a response, by kind
};

}  // namespace henge
