// The steps of a clear, on both ports. The first one marks the keys as deleted on all nodes (replication/clearing.h).
// The others drive this node's sweep, which frees their memory, and count them.
#pragma once

#include <optional>

#include "../store/store.h"

namespace henge {

class Executor;
struct Asker;

// What a caller sends with a step, and gets back. It begins with zeros, and is done when `next` is 0 again.
struct ClearStep {
  uint64_t next = 0;
  uint64_t horizon = 0;
  uint32_t deleted = 0;
};

// The result of a first step that has marked the keys.
inline ClearStep markedStep(int64_t horizon) { return {1, static_cast<uint64_t>(horizon), 0}; }

// Runs the step and moves it on. No result: the asker gets the status later, and in OperationResult::number the
// horizon.
std::optional<protocol::Status> runClearStep(Executor& executor, const ClearScope& scope, uint8_t level,
                                             const Asker& asker, ClearStep* step);
// A step after the first one.
void sweepStep(Store& store, const ClearScope& scope, ClearStep* step);

}  // namespace henge
