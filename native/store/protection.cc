#include "protection.h"

#include <algorithm>

#include "expiry_tree.h"
#include "reserved.h"
#include "retention.h"

namespace henge {

namespace {

// Each reserve is this part of the memory. For every 64 MiB, that is some 5,000 locks.
constexpr uint64_t RESERVE_PART = 64;
// Copies are protected up to twice the share, which covers the slots that a node gets when another one is lost. Beyond
// this part of the regions, the reserves, the index and the young items would leave eviction too little.
constexpr uint64_t COPIES_PERCENT_MAX = 60;
// All protected items together. Copies and full reserves stay below it, which leaves room for locks that are held.
constexpr uint64_t PROTECTED_PERCENT_MAX = 75;

OwnKeys reserveOf(std::string_view key) {
  const size_t at = key.find(reserved::MARK);
  if (at == key.npos) return OwnKeys::NONE;
  // These come first, because a note's key contains other keys.
  if (reserved::isOfLinks(key)) return reserved::isNote(key) ? OwnKeys::NOTES : OwnKeys::REGION_LOG;
  if (reserved::isOfLock(key)) return OwnKeys::LOCKS;
  return key.substr(at, reserved::TAG.size()) == reserved::TAG ? OwnKeys::TAGS : OwnKeys::NONE;
}

std::atomic<uint64_t>& counterOf(const View& view, OwnKeys reserve) {
  return view.header->ownKeyBytes[static_cast<size_t>(reserve)];
}

}  // namespace

// Notes and the log have bounds of their own, which may exceed their reserves. So they may use the room of copies.
bool Protection::admitsWrite(uint64_t bytes, std::string_view key) const {
  const OwnKeys reserve = reserveOf(key.substr(0, view_.payloadBytesMax()));
  return admits(bytes, reserve, reserved::isOfLinks(key) ? copiesBytes() : shareBytes());
}

// An evicted lock could get a second holder, and an evicted note would be a lost invalidation. Leaders bound both.
bool Protection::admitsGranted(uint64_t bytes, std::string_view key) const {
  const OwnKeys reserve = reserveOf(key.substr(0, view_.payloadBytesMax()));
  if (reserve == OwnKeys::NOTES) return Retention(view_).prepare(workerIndex_);
  return admits(bytes, reserve, reserve == OwnKeys::LOCKS ? view_.bytes : copiesBytes());
}

bool Protection::admits(uint64_t bytes, OwnKeys reserve, uint64_t shareBytesMax) const {
  const Retention retention(view_);
  const uint64_t total = retention.protectedBytes() + bytes;
  if (total > std::max(shareBytes(), view_.regionArea() * PROTECTED_PERCENT_MAX / 100)) return false;
  const bool fitsReserve = reserve != OwnKeys::NONE && counterOf(view_, reserve).load() + bytes <= reserveBytes();
  return (fitsReserve || total <= shareBytesMax + bytesInReserves()) && retention.prepare(workerIndex_);
}

uint64_t Protection::roomBytes() const {
  const uint64_t limit = shareBytes() + bytesInReserves();
  return limit - std::min(limit, Retention(view_).protectedBytes());
}

// A record holds its key up to payloadBytesMax(), which is also the part that admission looks at.
void Protection::count(const Record& record, int64_t bytes) const {
  if (bytes > 0) ExpiryTree::noteRecord(view_, record);
  const OwnKeys reserve = reserveOf(record.draft().first.substr(0, record.keyBytes()));
  if (reserve == OwnKeys::NONE) return;
  const auto sumOf = [bytes](uint64_t before) {
    return static_cast<uint64_t>(std::max<int64_t>(0, static_cast<int64_t>(before) + bytes));
  };
  std::atomic<uint64_t>& counter = counterOf(view_, reserve);
  uint64_t before = counter.load();
  while (!counter.compare_exchange_weak(before, sumOf(before))) {
  }
}

uint64_t Protection::bytesInReserves() const {
  uint64_t sum = 0;
  for (const auto& counter : view_.header->ownKeyBytes) sum += std::min(counter.load(), reserveBytes());
  return sum;
}

uint64_t Protection::shareBytes() const { return view_.header->protectedBytesMax.load(std::memory_order_relaxed); }

uint64_t Protection::copiesBytes() const {
  return std::max(shareBytes(), std::min(2 * shareBytes(), view_.regionArea() * COPIES_PERCENT_MAX / 100));
}

uint64_t Protection::reserveBytes() const { return view_.bytes / RESERVE_PART; }

}  // namespace henge
