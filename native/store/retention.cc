#include "retention.h"

#include <algorithm>

namespace henge {

namespace {

// Copies are protected up to twice the limit of clients' writes, which covers the slots that a node gets when another
// one is lost. Beyond this share of the regions, the index and the young items would leave eviction too little.
constexpr uint64_t COPIES_PERCENT_MAX = 60;

}  // namespace

uint64_t Retention::protectedBytes() const {
  const uint64_t* all = sums();
  uint64_t total = 0;
  for (uint32_t i = 0; all != nullptr && i < view_.geometry.segments; i++)
    total += __atomic_load_n(&all[i], __ATOMIC_RELAXED);
  return total;
}

// Compares values, not records: a value that is replaced by one as long must fit, however it is cut.
uint64_t Retention::growthOfProtected(const Entry& entry, const Draft& draft) const {
  if (!entry.exists() || !Record(view_, entry.offset()).isProtected())
    return Record::sizeOf(view_, draft) + draft.fragmentBytes();
  return draft.valueBytes - std::min(draft.valueBytes, Record(view_, entry.offset()).valueBytes());
}

bool Retention::admitsWrite(uint64_t bytes, uint32_t place) const {
  return protectedBytes() + bytes <= view_.header->protectedBytesMax.load(std::memory_order_relaxed) && prepare(place);
}

bool Retention::admitsCopy(uint64_t bytes, uint32_t place) const {
  const uint64_t ofWrites = view_.header->protectedBytesMax.load(std::memory_order_relaxed);
  const uint64_t limit = std::max(ofWrites, std::min(2 * ofWrites, view_.regionArea() * COPIES_PERCENT_MAX / 100));
  return protectedBytes() + bytes <= limit && prepare(place);
}

// Makes the table of sums, which a store without protected items does not need. False: there is no room for it.
bool Retention::prepare(uint32_t place) const {
  if (sums() != nullptr) return true;
  const uint32_t made = Pool(view_).newPage(view_.geometry.segments * static_cast<uint32_t>(sizeof(uint64_t)), place);
  uint32_t none = 0;
  view_.header->protectedSums.compare_exchange_strong(none, made);
  return sums() != nullptr;
}

}  // namespace henge
