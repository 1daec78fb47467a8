#include "group.h"

#include <algorithm>
#include <map>

namespace henge::redis {

void Group::addResult(std::string given) {
  if (resultBytes_ + given.size() > RESULT_BYTES_MAX) given = errorOf(Error::LONG_RESULT);
  resultBytes_ += given.size();
  members_.emplace_back().result = std::move(given);
}

void Group::addTask(const Task& task) {
  std::string_view commands = task.commands;
  Words words;
  takeWords(&commands, &words);
  add(task.slot, *findCommand(words[0]), words, {static_cast<uint32_t>(members_.size()), {}});
  members_.emplace_back();
}

void Group::addSplit(const Command& command, const Words& stored, const Routes& routes) {
  const auto member = static_cast<uint32_t>(members_.size());
  const size_t step = command.keys.step;
  const auto keys = static_cast<uint32_t>((stored.size() - 1) / step);
  members_.emplace_back().split = command.split;
  if (command.split == Split::LIST) members_.back().items.resize(keys);
  std::map<uint16_t, std::vector<uint32_t>> bySlot;
  for (uint32_t key = 0; key < keys; key++) bySlot[routes.slotOfKey(stored[1 + key * step])].push_back(key);
  Words words;
  for (const auto& [slot, places] : bySlot) {
    for (size_t begin = 0; begin < places.size(); begin += Commits::KEYS_MAX) {
      Piece piece{member, {}};
      words.assign(1, stored[0]);
      for (size_t i = begin; i < std::min(places.size(), begin + Commits::KEYS_MAX); i++) {
        piece.places.push_back(places[i]);
        for (size_t word = 0; word < step; word++) words.push_back(stored[1 + places[i] * step + word]);
      }
      add(slot, command, words, std::move(piece));
    }
  }
}

void Group::addWatched(const Watched& watched, const Routes& routes) {
  add(routes.slotOfKey(watched.key), *findCommand(".watched"), {".watched", watched.key, watched.version}, {});
}

// A slot gets a further task when its last one would have too many keys.
void Group::add(uint16_t slot, const Command& command, const Words& words, Piece piece) {
  const auto [last, isFirst] = lastShares_.try_emplace(slot, shares_.size());
  std::vector<size_t> keys;
  size_t newKeys = 0;
  for (size_t i = command.keys.first; i < command.keysEnd(words.size()); i += command.keys.step) {
    keys.push_back(std::hash<std::string_view>()(words[i]));
    if (!isFirst && shares_[last->second].keys.count(keys.back()) == 0) newKeys++;
  }
  if (isFirst || shares_[last->second].keys.size() + newKeys > Commits::KEYS_MAX) {
    last->second = shares_.size();
    shares_.emplace_back().task.slot = slot;
  }
  Share& share = shares_[last->second];
  share.keys.insert(keys.begin(), keys.end());
  share.task.isWrite = share.task.isWrite || command.isWrite();
  const size_t bytesBefore = share.task.commands.size();
  appendWords(&share.task.commands, words);
  commandBytes_ += share.task.commands.size() - bytesBefore + keys.size() * sizeof(std::string);
  share.pieces.push_back(std::move(piece));
}

void Group::next(std::vector<Task>* tasks) {
  stepBegin_ = stepEnd_;
  stepEnd_ = std::min(shares_.size(), stepBegin_ + TASKS_MAX);
  for (size_t i = stepBegin_; i < stepEnd_; i++) {
    // The reply is an error by now, so only writes still matter.
    if (!shares_[i].task.isWrite && resultBytes_ > RESULT_BYTES_MAX) shares_[i].task.commands.clear();
    tasks->push_back(std::move(shares_[i].task));
  }
  if (stepBegin_ == stepEnd_) finish();
}

void Group::take(size_t index, bool hasRun, std::string_view results) {
  isAborted_ = isAborted_ || (!hasRun && firstOf(results).kind == Part::Kind::NIL_ARRAY);
  for (const Piece& piece : shares_[stepBegin_ + index].pieces) {
    const std::string_view one = hasRun ? takeResult(&results) : results;
    resultBytes_ += one.size();
    if (resultBytes_ > RESULT_BYTES_MAX) give(piece, errorOf(Error::LONG_RESULT));
    else if (one.empty()) give(piece, errorOf(Error::BAD_ANSWER));
    else give(piece, one);
  }
}

void Group::give(const Piece& piece, std::string_view given) {
  if (piece.member == NO_MEMBER) return;
  Member& member = members_[piece.member];
  const Part first = firstOf(given);
  if (member.split == Split::NONE || first.kind == Part::Kind::ERROR) {
    if (member.result.empty()) member.result = given;
  } else if (member.split == Split::SUM) {
    member.sum += std::clamp<int64_t>(first.number, 0, Commits::KEYS_MAX);
  } else if (member.split == Split::LIST) {
    Part head;
    takePart(&given, &head);
    for (const uint32_t place : piece.places) {
      member.items[place] = takeResult(&given);
      if (member.items[place].empty()) member.result = errorOf(Error::BAD_ANSWER);
    }
  }
}

void Group::finish() {
  Results results(&result);
  for (const Member& member : std::exchange(members_, {})) {
    if (!member.result.empty()) {
      results.append(member.result);
    } else if (member.split == Split::SUM) {
      results.integer(member.sum);
    } else if (member.split == Split::OK) {
      results.ok();
    } else {
      results.array(member.items.size());
      for (const std::string& item : member.items) results.append(item);
    }
  }
}

}  // namespace henge::redis
