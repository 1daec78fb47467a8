// Responds to operators' questions about single keys and about past reads. Asking changes nothing, and is no use of an
// item.
#pragma once

#include <array>
#include <map>
#include <string>
#include <vector>

#include "../store/store.h"

namespace henge {

// What this node knows of a key.
struct KeyFacts {
  SlotState slotState = SlotState::NONE;
  bool isPresent = false;
  bool isHidden = false;  // the item may be stale (store/coverage.h)
  Version version;        // of the item, or the last one that is remembered
  // Of a missing key. A tag's marker has its last removal even if it is present.
  Removal removal;
  bool isCleared = false;
  bool hasEvictionGhost = false;  // which may be another key's
  // Of an item.
  uint8_t encoding = 0;
  uint32_t valueBytes = 0;
  uint32_t memoryBytes = 0;
  uint64_t expiresAt = 0;
  bool isProtected = false;
  bool wasRead = false;
  std::string wrapping;  // a value's tags, its head of chunks and its time of freshness; or a marker or clock
};

KeyFacts inspect(Store& store, std::string_view key);

// All workers' reads of the last two periods.
struct PastReads {
  struct Counts {
    std::array<double, ReadOutcome::COUNT> outcomes{};
    uint32_t keyBits = 0;
  };
  struct Unexplained {
    uint64_t id;
    uint64_t atMs;
    double count;
    std::string shape;
  };

  uint64_t firstReadMs = 0;  // 0: there was none
  bool isExact = true;
  // A read is in one of these two. The second has the ids behind the filter's pattern.
  std::map<std::string, Counts> shapes;
  std::map<ShapeAndId, Counts> ids;
  Counts all;  // whatever the filter
  // A sample of this level (store/usage/removals.h).
  std::vector<Unexplained> unexplained;
  uint32_t level = 0;
};

// These two take no lock, and may run beside the worker.
PastReads pastReads(const SideMemory& side, const KeyFilter& filter, uint64_t nowMs);
// ReuseCounts of the same time.
std::string pastReuse(const SideMemory& side, uint64_t nowMs);

}  // namespace henge
