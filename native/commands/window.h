// How many requests of one client may be under way to other nodes. Their responses come whether the client reads or
// not, so the window narrows when responses are large.
#pragma once

#include <algorithm>
#include <cstddef>

namespace henge {

class Window {
 public:
  // Bytes of requests under way, or of responses not sent on, above which a client's further requests wait.
  static constexpr size_t BYTES_MAX = 1024 * 1024;

  size_t requestsMax() const { return std::clamp<size_t>(RESPONSES_BYTES / (responseBytes_ + 1), 4, 1024); }
  // How many of them may travel together, and get one response.
  size_t sharersMax() const { return std::clamp<size_t>(SHARED_RESPONSE_BYTES / (responseBytes_ + 1), 1, 32); }
  void noteResponse(size_t bytes) { responseBytes_ = std::max(bytes, responseBytes_ - responseBytes_ / 16); }

 private:
  static constexpr size_t RESPONSES_BYTES = 8 * 1024 * 1024;
  // Other clients' responses wait behind a shared one, so it should be small.
  static constexpr size_t SHARED_RESPONSE_BYTES = 64 * 1024;

  size_t responseBytes_ = 64 * 1024;  // the largest of the recent responses
};

}  // namespace henge
