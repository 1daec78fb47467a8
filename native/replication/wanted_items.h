// The items in use that a replica lacks and has asked for (docs/internals/replication.md, rule 13). They only raise the
// hit ratio after a later failover, so they yield to all other traffic.
//
// They go in rounds, one at a time. A round that meets no queue doubles the next one. Any other halves it, and is
// followed by a rest, so that they delay the link for a twentieth of the time.
#pragma once

#include <algorithm>
#include <deque>
#include <optional>

#include "../store/types.h"

namespace henge {

class WantedItems {
 public:
  // A replica asks again when an item's heat has changed, so the oldest may be dropped.
  void add(const Use& use) {
    if (uses_.size() == USES_MAX) uses_.pop_front();
    uses_.push_back(use);
  }
  bool isDue(uint64_t nowMs) const { return !uses_.empty() && lastId_ == 0 && nowMs >= restUntilMs_; }

  // The next item of a round that has so many bytes already.
  std::optional<Use> take(size_t sentBytes) {
    if (uses_.empty() || sentBytes >= roundBytes_) return std::nullopt;
    const Use use = uses_.back();
    uses_.pop_back();
    return use;
  }
  void sent(uint32_t id, size_t sentBytes) {
    lastId_ = id;
    sentBytes_ = sentBytes;
  }

  // The link has responded to all requests up to this one, which met a queue of that length.
  void heard(uint32_t id, uint64_t queueMs, uint64_t nowMs) {
    if (lastId_ == 0 || static_cast<int32_t>(id - lastId_) < 0) return;
    lastId_ = 0;
    const bool isLate = queueMs > QUEUE_MS_MAX;
    roundBytes_ = std::clamp(isLate ? roundBytes_ / 2 : std::max(roundBytes_, 2 * sentBytes_), BYTES_MIN, BYTES_MAX);
    if (isLate) restUntilMs_ = nowMs + std::min(REST_FACTOR * queueMs, REST_MS_MAX);
  }

 private:
  // One MiB for a link.
  static constexpr size_t USES_MAX = 65'536;
  // As for streams (server/streams/stream_window.h).
  static constexpr uint64_t QUEUE_MS_MAX = 8;
  static constexpr size_t BYTES_MIN = 2 * 1024;
  static constexpr size_t BYTES_MAX = 256 * 1024;
  static constexpr uint64_t REST_FACTOR = 19;
  static constexpr uint64_t REST_MS_MAX = 5'000;

  std::deque<Use> uses_;
  size_t roundBytes_ = BYTES_MIN;
  size_t sentBytes_ = 0;
  uint32_t lastId_ = 0;  // of the round under way; 0: there is none
  uint64_t restUntilMs_ = 0;
};

}  // namespace henge
