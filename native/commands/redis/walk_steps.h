// A node's steps of the walks over the whole cluster (walk_jobs.h).
//
//   .scan POSITION COUNT DATABASE FORM PATTERN TYPE PREFIX...   the keys of the slots that this node leads
//   .held POSITION COUNT DATABASE keys * SLOTS ""               all that it has of these slots, by the stored keys
//   .clear DATABASE CURSOR HORIZON                              a step of a clear; gives cursor, horizon and a count
//
// DATABASE -1 stands for all. A scan goes through the slots in their order, so its position is valid on every node:
//
//   slot 14 | rank 27 | order 12        53 bits, which JavaScript clients hold exactly
//
// Only a slot with many or long keys is left in the middle. Ranks differ between nodes (store/index.h), so the position
// then has a hash of the index's order too. A leader with another order begins the slot anew.
//
// The result of .scan is an array: the next position; 1 if it began the first slot anew; a bit for each slot from the
// first on, set if this node leads it; and for each key its slot and the key. With the FORM `count`, two bytes stand
// for the key: its database, and 1 if it expires.
#pragma once

#include "../clears.h"
#include "../executor.h"
#include "results.h"
#include "words.h"

namespace henge::redis {

constexpr uint32_t WITHIN_SLOT_BITS = 39;
constexpr uint64_t positionOf(uint64_t slot) { return slot << WITHIN_SLOT_BITS; }
constexpr uint64_t slotAt(uint64_t position) { return position >> WITHIN_SLOT_BITS; }

// Each returns OK, or why it did nothing.
protocol::Status scanStep(Worker& worker, const Words& words, Results results);
// No result: the asker gets the status later, and the results count only if that is OK.
std::optional<protocol::Status> clearStep(Executor& executor, const Words& words, uint8_t level, const Asker& asker,
                                          Results results);

}  // namespace henge::redis
