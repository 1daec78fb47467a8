#include "forgotten_keys.h"

#include "coverage.h"
#include "usage/side_memory.h"

namespace henge {

namespace {

constexpr uint32_t FILTER_PROBES = 8;
constexpr uint64_t FILTER_BITS_PER_KEY = 24;

// A 128th of the arena's size, which is precise for 2,700 keys a MiB.
uint64_t filterWordsFor(const Constants& constants) { return constants.bytes / 1'024 + 1; }

// A ghost stores the hash 0 as 1.
uint64_t filterHashOf(uint64_t hash, bool isOfSuccessor) {
  return std::max<uint64_t>(hash, 1) ^ (isOfSuccessor ? 0x9e37'79b9'7f4a'7c15 : 0);
}

}  // namespace

struct ForgottenKeys::Head {
  std::atomic<uint64_t> keys;
};

// A slot's floor when the filter began to cover it, and the newest successor that it has forgotten since.
struct ForgottenKeys::Start {
  uint64_t time;
  uint32_t epoch;
  bool isCovered;
  Version successor;
};

size_t ForgottenKeys::bytesFor(const Constants& constants) {
  return sizeof(Head) + protocol::SLOTS * sizeof(Start) + filterWordsFor(constants) * sizeof(uint64_t);
}

ForgottenKeys::ForgottenKeys(const View& view)
    : view_(view),
      head_(reinterpret_cast<Head*>(view.side->forgottenKeys())),
      starts_(reinterpret_cast<Start*>(head_ + 1)),
      words_(reinterpret_cast<std::atomic<uint64_t>*>(starts_ + protocol::SLOTS)),
      bits_(filterWordsFor(view.header->constants) * 64) {}

// A worker that has outlived its primary process has another side memory than the new workers.
bool ForgottenKeys::isShared() const {
  const uint64_t token = view_.side->header().token;
  return token != 0 && token == view_.header->filterToken.load();
}

bool ForgottenKeys::covers(uint16_t slot) const {
  return Coverage(view_).isInDoubt(slot) && isShared() && starts_[slot].isCovered;
}

void ForgottenKeys::prepare() const {
  for (uint32_t slot = 0; slot < view_.slotCount(); slot++) {
    if (covers(static_cast<uint16_t>(slot))) return;
  }
  std::fill_n(starts_, view_.slotCount(), Start{});
  if (head_->keys.exchange(0) > 0) view_.side->zeroForgottenKeys();
  view_.header->filterToken.store(view_.side->header().token);
}

void ForgottenKeys::begin(uint16_t slot) const {
  if (!isShared()) view_.header->filterToken.store(0);
  starts_[slot] = {view_.slots[slot].floorTime, view_.slots[slot].floorEpoch, true, {}};
}

void ForgottenKeys::end(uint16_t slot) const {
  if (!isShared()) view_.header->filterToken.store(0);
  else starts_[slot].isCovered = false;
}

// Double hashing (Kirsch and Mitzenmacher, 2006).
uint64_t ForgottenKeys::bitOf(uint64_t hash, uint32_t probe) const {
  return (hash + probe * (view_.side->idOf(hash) | 1)) % bits_;
}

void ForgottenKeys::add(uint64_t hash, uint16_t slot, const Version& version) const {
  if (isBaseless(version)) return;
  if (!isShared()) return view_.header->filterToken.store(0);
  if (isSuccessor(version)) starts_[slot].successor = std::max(starts_[slot].successor, version);
  bool isNew = false;
  for (uint32_t probe = 0; probe < FILTER_PROBES; probe++) {
    const uint64_t bit = bitOf(filterHashOf(hash, isSuccessor(version)), probe);
    if ((words_[bit / 64].fetch_or(1ULL << bit % 64, std::memory_order_relaxed) >> bit % 64 & 1) == 0) isNew = true;
  }
  if (isNew) head_->keys.fetch_add(1, std::memory_order_relaxed);
}

bool ForgottenKeys::spares(uint64_t hash, uint16_t slot, const Version& version) const {
  if (!covers(slot) || !(Version{starts_[slot].epoch, starts_[slot].time, UINT16_MAX} < version)) return false;
  return !has(filterHashOf(hash, false)) && (starts_[slot].successor < version || !has(filterHashOf(hash, true)));
}

bool ForgottenKeys::has(uint64_t hash) const {
  for (uint32_t probe = 0; probe < FILTER_PROBES; probe++) {
    const uint64_t bit = bitOf(hash, probe);
    if ((words_[bit / 64].load(std::memory_order_relaxed) >> bit % 64 & 1) == 0) return false;
  }
  return true;
}

// A filter that began when the floor had passed the awaited writes, as after a restart, lets none of them in.
bool ForgottenKeys::isPrecise(uint16_t slot) const {
  if (!covers(slot) || head_->keys.load() * FILTER_BITS_PER_KEY > bits_) return false;
  const SlotDoubt* doubt = Coverage(view_).findDoubt(slot);
  return doubt == nullptr || doubt->awaitedBefore == 0 || starts_[slot].epoch < doubt->awaitedBefore;
}

// An arena is repaired before it gets its side memory, and so before there is a filter.
void noteForgotten(const View& view, uint64_t hash, uint16_t slot, const Version& version) {
  if (view.side != nullptr) ForgottenKeys(view).add(hash, slot, version);
}

}  // namespace henge
