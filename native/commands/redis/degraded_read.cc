#include "degraded_read.h"

#include "scripts/caller.h"

namespace henge::redis {

namespace {

// A batch with so many keys takes no further task. Its items are in memory together.
constexpr size_t KEYS_MAX = 32;
// A task is searched for its keys without a pause.
constexpr size_t TASK_BYTES_MAX = 1024 * 1024;

// False: a command is no plain read.
bool findKeys(std::string_view commands, std::vector<std::string>* keys) {
  for (Words words; takeWords(&commands, &words);) {
    const Command& command = *findCommand(words[0]);
    if (command.name == ".eval") {
      Caller::addDeclaredKeys(words, keys);
      continue;
    }
    if (command.roles != protocol::UserRole::READ) return false;
    for (size_t i = 1; i < command.keysEnd(words.size()); i++) keys->emplace_back(words[i]);
  }
  return true;
}

// With equal versions a value wins over a miss, since the other copy may have evicted the item.
bool isNewer(const Seen& seen, const Seen& than) {
  return than.version < seen.version || (than.version == seen.version && seen.exists && !than.exists);
}

}  // namespace

bool isPlainRead(std::string_view commands) {
  std::vector<std::string> keys;
  const auto isValid = [](const std::string& key) { return key.size() <= protocol::Limit::KEY_BYTES_MAX; };
  if (commands.size() > TASK_BYTES_MAX || !findKeys(commands, &keys)) return false;
  return std::all_of(keys.begin(), keys.end(), isValid);
}

DegradedRead::DegradedRead(Batch batch, const ReadQuorum& quorum, ReadQuorum::Ranks reachable)
    : batch_(std::move(batch)), quorum_(quorum) {
  std::string_view rest = batch_.bytes;
  std::string_view commands;
  for (uint16_t slot = 0; keys_.size() < KEYS_MAX && takeTask(&rest, &slot, &commands);) {
    std::vector<std::string> names;
    findKeys(commands, &names);
    for (std::string& name : names) {
      const auto [item, isNew] = items_->try_emplace(std::move(name));
      if (!isNew) continue;
      keys_.push_back({&*item, reachable});
      bytes_ += sizeof(Key) + sizeof *item + item->first.size();
    }
  }
  bytes_ += sizeof *this + batch_.bytes.size();
  batch_.bytes.resize(batch_.bytes.size() - rest.size());
  if (keys_.empty()) state_ = State::FETCHED;
}

bool DegradedRead::hasKeyToAsk() const {
  return state_ == State::FETCHING && taken_ < keys_.size() && taken_ - fetched_ < window_.requestsMax();
}

bool DegradedRead::awaits(Question question) const {
  return state_ == State::FETCHING && (keys_[question.key].awaited >> question.rank & 1) != 0;
}

void DegradedRead::hear(Question question, std::optional<Copy> copy) {
  if (!awaits(question)) return;
  Key& key = keys_[question.key];
  const ReadQuorum::Ranks rank = 1U << question.rank;
  key.awaited &= ~rank;
  if (copy && copy->epoch == quorum_.epoch()) {
    key.responded |= rank;
    if (copy->isInSync) key.inSync |= rank;
    window_.noteResponse(copy->item.value.size());
    if (ItemCopy& newest = key.item->second; isNewer(copy->item.seen, newest.seen)) {
      bytes_ = bytes_ - newest.value.size() + copy->item.value.size();
      newest = std::move(copy->item);
    }
  }
  if (bytes_ > RESULT_BYTES_MAX) {
    state_ = State::TOO_LARGE;
  } else if (quorum_.isMet(key.responded, key.inSync)) {
    key.awaited = 0;
    if (++fetched_ == keys_.size()) state_ = State::FETCHED;
  } else if (!quorum_.isMet(key.responded | key.awaited, key.inSync | key.awaited)) {
    state_ = State::TOO_FEW_COPIES;
  }
}

}  // namespace henge::redis
