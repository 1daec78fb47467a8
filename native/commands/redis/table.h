// The commands that Redis clients can send: for each one its arity, keys and roles, and the function that runs it.
#pragma once

#include "transaction.h"
#include "words.h"

namespace henge::redis {

struct Call;

// How the results of a command's slots are joined. NONE: its keys must be in one slot.
enum class Split : uint8_t { NONE, SUM, OK, LIST };

struct Command {
  struct Keys {
    uint8_t first = 0;  // 0: it has none
    int8_t last = 0;    // -1: up to the last word
    uint8_t step = 0;
  };

  std::string_view name;
  int8_t arity = 0;   // its words; negative: at least so many
  uint8_t roles = 0;  // bits of protocol::UserRole, all of which a user needs
  Keys keys;
  void (*run)(Transaction&, const Words&, Results) = nullptr;  // on the leader
  void (*plan)(Call&) = nullptr;                               // on the forwarder
  Split split = Split::NONE;
  // Whether it reads only to report what it replaces. Any other write that follows a read rests on it, and so cannot
  // end a key's doubt (store/provisional.h).
  bool (*isBlindIf)(const Words&) = nullptr;

  bool isBlind(const Words& words) const { return isBlindIf != nullptr && isBlindIf(words); }
  bool isWrite() const { return (roles & protocol::UserRole::WRITE) != 0; }
  bool isForNodes() const { return name[0] == '.'; }
  // It is run by Scripts, on the leader.
  bool needsLua() const { return run == nullptr && plan == nullptr; }
  bool takes(size_t words) const {
    return arity < 0 ? words >= static_cast<size_t>(-arity) : words == static_cast<size_t>(arity);
  }
  // One past the position of its last key.
  size_t keysEnd(size_t words) const {
    return keys.first == 0 ? 0 : keys.last < 0 ? words : static_cast<size_t>(keys.last) + 1;
  }
};

const std::vector<Command>& commands();
// nullptr: there is none of this name, in any case.
const Command* findCommand(std::string_view name);
Transaction::Reading readingOf(const Command& command);
// The error for a command that there is not. It names the feature if Redis has the command.
std::string unknownCommand(const Words& words);

}  // namespace henge::redis
