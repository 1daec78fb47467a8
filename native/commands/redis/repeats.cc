#include "repeats.h"

#include <algorithm>

#include "table.h"

namespace henge::redis {

namespace {

constexpr std::string_view REPEATABLE[] = {
    "del",  "unlink", "setex",   "psetex", "mset",    "hset",     "hmset",     "zremrangebyscore",
    "hdel", "zrem",   "persist", "expire", "pexpire", "expireat", "pexpireat", "zremrangebylex"};

bool isRepeatable(const Command& command, const Words& words) {
  if (command.name == "delex") return command.isBlind(words);
  const auto isGet = [](std::string_view word) { return isWord(word, "get"); };
  if (command.name == "set") return command.isBlind(words) && std::none_of(words.begin() + 3, words.end(), isGet);
  return std::find(std::begin(REPEATABLE), std::end(REPEATABLE), command.name) != std::end(REPEATABLE);
}

}  // namespace

std::optional<TaskSize> sizeOfRepeat(std::string_view commands) {
  TaskSize size;
  for (Words words; takeWords(&commands, &words); size.commands++) {
    const Command* command = findCommand(words[0]);
    if (command == nullptr || !isRepeatable(*command, words)) return std::nullopt;
    size.keys += (command->keysEnd(words.size()) - 1) / command->keys.step;
  }
  return size;
}

void appendGuard(std::string* commands, const Version& firstTry) {
  char version[sizeof firstTry.epoch + sizeof firstTry.time];
  store(store(version, firstTry.epoch), firstTry.time);
  appendWords(commands, {".unless-newer", std::string_view(version, sizeof version)});
}

void unlessNewer(Transaction& keys, const Words& words, Results results) {
  const std::string_view version = words[1];
  if (version.size() != sizeof(uint32_t) + sizeof(uint64_t)) return keys.fail(Error::SYNTAX);
  const Version firstTry{load<uint32_t>(version.data()), load<uint64_t>(version.data() + sizeof(uint32_t)), 0};
  if (keys.spareNewer(firstTry)) results.count(keys.tally());
}

bool isRepeatComplete(std::string_view results) {
  std::string_view last = takeResult(&results);
  while (!last.empty() && !results.empty()) last = takeResult(&results);
  const Part spared = firstOf(last);
  return spared.kind == Part::Kind::INTEGER && spared.number == 0;
}

}  // namespace henge::redis
