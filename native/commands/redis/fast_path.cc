#include "fast_path.h"

#include <algorithm>
#include <utility>

namespace henge::redis {

namespace {

// A run is taken in without a look at the forwarder's load, so it stays below Forwarder::CROWDING_BYTES.
constexpr size_t RUN_TASK_BYTES_MAX = 64 * 1024;
// Replies are written without a look at the budget. These take an eighth of a quantum.
constexpr size_t RUN_OUTCOME_BYTES_MAX = 256 * 1024;
constexpr size_t RUN_COMMANDS_RESERVED = 16;

bool isPlainResult(std::string_view results) {
  using Kind = Part::Kind;
  Part part;
  if (!takePart(&results, &part) || !results.empty()) return false;
  return part.kind == Kind::BYTES || part.kind == Kind::STATUS || part.kind == Kind::NIL || part.kind == Kind::INTEGER;
}

}  // namespace

FastPath::FastPath(const Start& its) : start(its) {
  commands_.reserve(RUN_COMMANDS_RESERVED);
  tasks_.reserve(Batch::BYTES_RESERVED);
  outcomes_.reserve(Batch::BYTES_RESERVED);
}

bool FastPath::add(const Words& words, uint16_t slot, bool isWrite) {
  const size_t wordBytes = packedBytesOf(words);
  const size_t at = tasks_.size();
  if (isRouted_ || commands_.size() == start.commandsMax) return false;
  if (wordBytes >= Batch::SHARED_BYTES_MAX || at + wordBytes > RUN_TASK_BYTES_MAX) return false;
  Command& command = commands_.emplace_back();
  command.taskAt = static_cast<uint32_t>(at);
  command.taskBytes = static_cast<uint32_t>(sizeof slot + sizeof(uint32_t) + wordBytes);
  command.slot = slot;
  command.isWrite = isWrite;
  tasks_.resize(at + command.taskBytes);
  packWords(store(store(tasks_.data() + at, slot), static_cast<uint32_t>(wordBytes)), words);
  if (slots_[slot % slots_.size()]) joinSlot(&command);
  slots_[slot % slots_.size()] = true;
  return true;
}

// Puts the last command behind the earlier ones of its slot.
void FastPath::joinSlot(Command* command) {
  const auto isOfSlot = [command](const Command& one) { return one.slot == command->slot; };
  const auto earlier = std::find_if(commands_.rbegin() + 1, commands_.rend(), isOfSlot);
  if (earlier == commands_.rend()) return;
  earlier->nextOfSlot = static_cast<uint16_t>(commands_.size() - 1);
  command->isFirstOfSlot = false;
}

bool FastPath::route(Routes& routes, uint64_t nowMs) {
  isRouted_ = true;
  routedAtMs_ = nowMs;
  for (Command& command : commands_) {
    if (!command.isFirstOfSlot) continue;
    command.node = routes.leaderOf(command.slot);
    if (command.node == 0 || routes.hasFailed(command.node)) return false;
  }
  return true;
}

void FastPath::takeBatch(Batch* batch, size_t slotsMax) {
  Command& head = commands_[firstUnsent_];
  head.isFirstOfBatch = true;
  batch->bytes.clear();
  *batch = {head.node, start.firstTicket + firstUnsent_, 0, 0, std::move(batch->bytes)};
  Command* last = nullptr;
  size_t slots = 0;
  for (size_t i = firstUnsent_; i < commands_.size() && batch->takesSlot(slots, slotsMax); i++) {
    // Only the first command of a slot has a node.
    if (commands_[i].node != head.node || commands_[i].state != Command::State::WAITING) continue;
    slots++;
    for (auto next = static_cast<uint16_t>(i); next != NONE; next = last->nextOfSlot) {
      if (last != nullptr) last->nextInBatch = next;
      last = &commands_[next];
      last->state = Command::State::SENT;
      batch->bytes.append(taskOf(*last));
      batch->tasks++;
      if (last->isWrite) batch->writes++;
    }
  }
  while (hasUnsent() && commands_[firstUnsent_].state != Command::State::WAITING) firstUnsent_++;
}

bool FastPath::hear(uint64_t ticket, std::string_view outcomes, Window* window) {
  if (outcomes_.size() + outcomes.size() > RUN_OUTCOME_BYTES_MAX) return false;
  const auto head = static_cast<uint16_t>(ticket - start.firstTicket);
  std::string_view rest = outcomes;
  for (uint16_t i = head; i != NONE; i = commands_[i].nextInBatch) {
    if (rest.empty() || static_cast<protocol::Status>(rest.front()) != protocol::Status::OK) return false;
    rest.remove_prefix(1);
    std::string_view results;
    if (!takeWord(&rest, &results) || !isPlainResult(results)) return false;
    commands_[i].resultAt = static_cast<uint32_t>(outcomes_.size() + outcomes.size() - rest.size() - results.size());
    commands_[i].resultBytes = static_cast<uint32_t>(results.size());
  }
  size_t slotAt = outcomes_.size();
  outcomes_.append(outcomes);
  for (uint16_t i = head; i != NONE; i = commands_[i].nextInBatch) {
    Command& command = commands_[i];
    command.state = Command::State::DONE;
    const size_t end = command.resultAt + command.resultBytes;
    if (command.nextOfSlot == NONE) window->noteResponse(end - std::exchange(slotAt, end));
  }
  return true;
}

}  // namespace henge::redis
