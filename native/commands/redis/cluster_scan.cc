#include "cluster_scan.h"

#include <algorithm>

#include "../../store/slot_bits.h"
#include "walk_steps.h"

namespace henge::redis {

namespace {

// Together five seconds, as long as other commands wait for a leader.
constexpr uint16_t STALL_MS = 20;
constexpr uint32_t STALLS_MAX = 250;

uint64_t nextOf(const Part& part) { return static_cast<uint64_t>(part.number); }

}  // namespace

ClusterScan::ClusterScan(const Call& call, Wanted wanted, uint64_t position)
    : position_(position), routes_(call.node.routes), wanted_(std::move(wanted)), rights_(call.client.rights),
      ownSlots_(call.client.isOfCluster ? call.node.slotMap.slotsOwnedSince(wanted_.ownedSince) : ""),
      asksAll_(ownSlots_.empty()) {}

size_t ClusterScan::bytes() const {
  size_t bytes = result.size() + wanted_.pattern.size() + wanted_.type.size() + ownSlots_.size();
  for (const std::string& response : responses_) bytes += response.size();
  return bytes;
}

bool ClusterScan::isAtEnd() const { return slotAt(position_) >= slotCount(); }

bool ClusterScan::givesUp(uint32_t stalls) {
  if (stalls > STALLS_MAX) result = errorOf(Error::NO_LEADER);
  return stalls > STALLS_MAX;
}

void ClusterScan::next(std::vector<Task>* tasks) {
  if (!responses_.empty()) stalls_ = join() ? 0 : stalls_ + 1;
  if (stalls_ > 0 && !std::exchange(asksAll_, true)) stalls_ = 0;
  if (stalls_ > 0 && givesUp(stalls_)) return;
  if (stalls_ == 0 && (steps_++ > 0 || isAtEnd()) && isDone()) return finish();
  const std::string numbers[] = {std::to_string(position_), std::to_string(wanted_.keysPerStep),
                                 std::to_string(wanted_.database)};
  Words words{".scan", numbers[0], numbers[1], numbers[2], wanted_.isCounted ? "count" : "keys"};
  words.insert(words.end(), {wanted_.pattern, wanted_.type});
  if (rights_ == nullptr) words.emplace_back();
  else words.insert(words.end(), rights_->prefixes.begin(), rights_->prefixes.end());
  Task task;
  task.isOptional = true;
  task.delayMs = stalls_ > 0 ? STALL_MS : 0;
  appendWords(&task.commands, words);
  for (const uint16_t node : routes_.nodes()) {
    task.node = node;
    if (asksAll_ || node == routes_.self()) tasks->push_back(task);
  }
  responses_.assign(tasks->size(), {});
}

void ClusterScan::take(size_t index, bool hasRun, std::string_view results) {
  if (hasRun) responses_[index] = results;
}

std::vector<ClusterScan::Reply> ClusterScan::replies() const {
  std::vector<Reply> all;
  for (std::string_view rest : responses_) {
    Part parts[4];
    const auto take = [&rest](Part& part) { return takePart(&rest, &part); };
    if (std::all_of(std::begin(parts), std::end(parts), take) && slotAt(position_) <= slotAt(nextOf(parts[1])))
      all.push_back({nextOf(parts[1]), parts[2].number != 0, parts[3].bytes, rest});
  }
  return all;
}

// Takes the keys of a step, and moves the position on. False: no node led the first slot.
bool ClusterScan::join() {
  const std::vector<Reply> all = replies();
  const uint64_t first = slotAt(position_);
  uint64_t next = positionOf(slotCount());
  for (const Reply& reply : all) next = std::min(next, reply.next);
  std::vector<const Reply*> leaders;  // by slot, from the first on; nullptr: it is skipped
  for (uint64_t slot = first; positionOf(slot) < next; slot++) {
    const size_t bit = slot - first;
    const auto leads = [&](const Reply& reply) {
      const bool isLed = bit / 8 < reply.led.size() && (reply.led[bit / 8] >> bit % 8 & 1) != 0;
      return isLed && (slot < slotAt(next) || reply.next == next);
    };
    const auto leader = std::find_if(all.begin(), all.end(), leads);
    if (!ownSlots_.empty() && !hasSlot(ownSlots_, static_cast<uint32_t>(slot))) leaders.push_back(nullptr);
    else if (leader == all.end()) next = positionOf(slot);
    else leaders.push_back(&*leader);
  }
  if (leaders.empty()) return false;
  if (leaders.front() != nullptr && leaders.front()->isAnew) goBack();
  const auto addKeys = [&](uint64_t begin, uint64_t end) {
    for (const Reply& reply : all) {
      Part slot;
      Part key;
      for (std::string_view rest = reply.keys; takePart(&rest, &slot) && takePart(&rest, &key);) {
        const auto its = static_cast<uint64_t>(slot.number);
        if (its >= begin && its < end && leaders[its - first] == &reply) add(key.bytes);
      }
    }
  };
  addKeys(first, slotAt(next));
  if (next != positionOf(slotAt(next))) {
    if (positionOf(slotAt(next)) >= position_) mark();
    addKeys(slotAt(next), slotAt(next) + 1);
  }
  position_ = next;
  return true;
}

}  // namespace henge::redis
