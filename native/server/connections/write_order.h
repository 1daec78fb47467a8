// Keeps the order of a client's pipelined writes (docs/internals/protocol.md, "Order"). A write may name the request
// that it follows. If the client has to repeat or finish that one, the write does not run, and halts its own follower.
//
// A connection remembers one bit for each request id, by the id's low 16 bits. The client keeps those distinct among
// its open requests, so a bit is overwritten only after the follower has arrived.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "../../commands/wrappers.h"
#include "../../store/wrapped.h"

namespace henge {

class WriteOrder {
 public:
  static constexpr uint32_t IDS_MAX = 65'536;

  // Whether a write that follows this request must not run. 0 is no request.
  bool halts(uint32_t id) const { return id != 0 && id % IDS_MAX < halts_.size() && halts_[id % IDS_MAX]; }
  // HOT: once for each write. A connection without a refusal allocates nothing.
  void note(uint32_t id, bool halts) {
    if (halts && id % IDS_MAX >= halts_.size()) halts_.resize(id % IDS_MAX + 1);
    if (id % IDS_MAX < halts_.size()) halts_[id % IDS_MAX] = halts;
  }
  size_t heldBytes() const { return halts_.capacity() / 8; }

 private:
  std::vector<bool> halts_;
};

struct WriteResponse {
  protocol::Status status;
  uint8_t hints = 0;
  uint8_t encoding = 0;
  std::string_view value = {};
};

// Whether the write did not reach its item, or has met one for which its client takes further steps.
inline bool haltsFollower(protocol::Opcode opcode, const WriteResponse& response) {
  using protocol::Status;
  switch (response.status) {
    case Status::BUSY:
    case Status::MOVED:
    case Status::EXPIRED:
    case Status::REFUSED:
    case Status::NOT_READY:
    case Status::IN_DOUBT:
    case Status::UNSUPPORTED:
    case Status::OUT_OF_TURN:
    case Status::UNPROVEN:
      return true;
    default:
      break;
  }
  if (opcode == protocol::Opcode::DELETE && response.status == Status::EXISTS) return true;
  if ((response.hints & protocol::Hint::DESCRIBED) == 0 || !hasWrapper(response.encoding)) return false;
  if (response.status != Status::OK || opcode == protocol::Opcode::SET) return true;
  return Unwrapped::of(response.encoding, response.value).encoding == protocol::Encoding::CHUNKED;
}

}  // namespace henge
