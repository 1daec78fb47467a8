// Moments of expiry, as commands give them.
#pragma once

#include "transaction.h"
#include "words.h"

namespace henge::redis {

struct TimeUnit {
  int64_t ms = 1;
  bool isAbsolute = false;
};

// The unit of the option EX, PX, EXAT or PXAT.
std::optional<TimeUnit> unitOf(std::string_view option);
// The moment that a number stands for, by the store's clock. It may be in the past. None: it is beyond 64 bits.
std::optional<int64_t> momentOf(int64_t number, TimeUnit unit, const Transaction& keys);
// A moment as a record can hold it: not 0, and not after the year 6429.
uint64_t storable(int64_t moment);
std::string invalidExpiry(std::string_view command);

// EXPIRE and TTL with their relatives.
void expire(Transaction& keys, const Words& words, Results results);
void timeToLive(Transaction& keys, const Words& words, Results results);
void persist(Transaction& keys, const Words& words, Results results);

}  // namespace henge::redis
