// Repairs a segment after the holder of its lock died at any instruction.
//
// Stores to an index are ordered so that the scrub can finish or undo them wherever they broke off. One store of its
// offset publishes or clears an entry. A moved entry is copied before it is cleared. A record that is overwritten in
// place is marked UPDATING, and its new content is complete in the dead worker's log. The scrub may itself be killed at
// any point and be run again.
#pragma once

#include "view.h"

namespace henge {

// The caller, whose worker index this is, holds the segment's lock.
void scrub(View& view, uint32_t segment, uint32_t workerIndex);

// Copies the staged record over the one at `target`, with the version as the target's region stores it. Safe to repeat.
void overwriteInPlace(const View& view, uint32_t target, uint32_t staged);

}  // namespace henge
