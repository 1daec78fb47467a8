// Strings of many megabytes, which one command or reply may fill. A copy of 64 MiB into new memory takes the time of
// fifty quanta (budget.h). So they grow in place, are handed on whole, or are copied a slice at a time.
#pragma once

#include <string>
#include <string_view>

#include "budget.h"

namespace henge {

// Smaller strings are simply copied.
constexpr size_t LARGE_BYTES = 4 * 1024 * 1024;

// Call this before appending. Pages that are reserved and never written take no memory.
inline void makeRoom(std::string* to, size_t bytes) {
  constexpr size_t LARGEST_BYTES = 96 * 1024 * 1024;
  const size_t needed = to->size() + bytes;
  if (needed > to->capacity() && needed > 2 * LARGE_BYTES) to->reserve(std::max(needed, LARGEST_BYTES));
}

// The bytes as a string. If they are large and the end of *spare, it takes the memory of *spare and leaves that empty.
inline std::string takeBytes(std::string_view bytes, std::string* spare) {
  const bool isEnd = spare != nullptr && bytes.data() + bytes.size() == spare->data() + spare->size();
  if (!isEnd || bytes.size() < LARGE_BYTES) return std::string(bytes);
  std::string taken = std::exchange(*spare, {});
  taken.erase(0, taken.size() - bytes.size());
  return taken;
}

// Moves bytes from the front of *from to *to. False: the budget is spent, and some are left.
inline bool appendSlices(std::string* to, std::string_view* from, Budget& budget) {
  constexpr size_t SLICE_BYTES = 256 * 1024;
  makeRoom(to, from->size());
  do {
    const std::string_view slice = from->substr(0, SLICE_BYTES);
    to->append(slice);
    from->remove_prefix(slice.size());
    budget.spendBytes(slice.size());
  } while (!from->empty() && !budget.isSpent());
  return from->empty();
}

}  // namespace henge
