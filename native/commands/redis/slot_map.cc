#include "slot_map.h"

#include <algorithm>

#include "../../store/slot_bits.h"
#include "results.h"

namespace henge::redis {

void SlotMap::setMembers(std::vector<Member> members) {
  members_ = std::move(members);
  built_ = {};
}

void SlotMap::build() {
  epoch_ = routes_.epoch();
  wereReady_.clear();
  built_ = {};
  const uint32_t count = routes_.slotCount();
  std::vector<const Member*>& leaders = built_.leaders;
  for (uint32_t slot = 0; slot < count; slot++) leaders.push_back(find(routes_.firstLeaderOf(slot)));
  number_++;
  ownedIn_.resize(count);
  const auto known = std::find_if(leaders.begin(), leaders.end(), [](const Member* one) { return one != nullptr; });
  const Member* owner = known == leaders.end() ? find(routes_.self()) : *known;
  for (uint32_t at = 0; at < count && owner != nullptr; at++) {
    const auto slot = static_cast<uint16_t>(at);
    if (leaders[slot] != nullptr) owner = leaders[slot];
    if (owner->number == routes_.self()) ownedIn_[slot] = number_;
    if (built_.ranges.empty() || built_.ranges.back().owner != owner) built_.ranges.push_back({slot, slot, owner});
    else built_.ranges.back().last = slot;
  }
}

std::string SlotMap::slotsOwnedSince(uint32_t first) {
  first = std::min(first, number());
  std::string slots((ownedIn_.size() + 7) / 8, 0);
  for (uint32_t slot = 0; slot < ownedIn_.size(); slot++) {
    if (ownedIn_[slot] >= first) addSlot(&slots, slot);
  }
  return slots;
}

const std::string& SlotMap::slotsResult() {
  Built& map = built();
  if (!map.slotsResult.empty()) return map.slotsResult;
  Results results(&map.slotsResult);
  results.array(map.ranges.size());
  for (const auto& [first, last, owner] : map.ranges) {
    results.array(3);
    results.integer(first);
    results.integer(last);
    results.array(4);
    results.bytes(owner->host);
    results.integer(owner->port);
    results.bytes(owner->id);
    results.map(0);
  }
  return map.slotsResult;
}

const SlotMap::Member* SlotMap::redirectionOf(uint16_t slot) {
  const Member* owner = built().leaders[slot];
  return owner != nullptr && isReady(*owner) && routes_.leaderOf(slot) != routes_.self() ? owner : nullptr;
}

bool SlotMap::takeChange() {
  built();
  std::vector<bool> areReady(members_.size());
  for (size_t i = 0; i < members_.size(); i++) areReady[i] = isReady(members_[i]);
  return std::exchange(wereReady_, areReady) != areReady;
}

const SlotMap::Member* SlotMap::find(uint16_t number) const {
  const auto isIt = [number](const Member& member) { return member.number == number; };
  const auto found = std::find_if(members_.begin(), members_.end(), isIt);
  return found == members_.end() ? nullptr : &*found;
}

// Whether clients may be sent to this member. A node that is no member has no connections to the others, so it can
// neither judge them nor forward.
bool SlotMap::isReady(const Member& member) const {
  const uint16_t node = member.number;
  if (node == routes_.self()) return false;
  return (!routes_.hasFailed(node) && routes_.epochOf(node) >= epoch_) || find(routes_.self()) == nullptr;
}

}  // namespace henge::redis
