// The commands that Redis clients can send: for each one its arity, roles, keys and flags, and its function.
#pragma once

#include "transaction.h"
#include "words.h"
#include "write_order.h"

namespace henge::redis {

struct Call;

// How the results of a command's slots are joined. NONE: its keys must be in one slot. SETS: see set_jobs.h.
enum class Split : uint8_t { NONE, SUM, OK, LIST, SETS };

namespace CommandFlag {
enum : uint32_t {
  REPEATABLE = 1 << 0,         // it may be sent again if it was lost with its leader (repeats.h)
  ONCE = 1 << 1,               // it may not; every write has one of these two
  BLIND = 1 << 2,              // it reads only to report what it replaces, so it ends a doubt (store/provisional.h)
  REPLACES = 1 << 3,           // if its value is refused, the old one is deleted (refused_sets.h)
  DELETES = 1 << 4,            // it deletes its keys, whatever they hold
  BEGINS_WRITE = 1 << 5,       // a read whose key is changed next, as in RENAME and MOVE
  LOOKS = 1 << 6,              // its reads are neither hits nor uses of the item
  FOUND_UNLESS_NIL = 1 << 7,   // any result but nil shows that its key exists
  FOUND_IF_POSITIVE = 1 << 8,  // a positive number or length shows that
  COUNTS_FOUND = 1 << 9,       // its result is the number of its keys that exist
  IN_SCRIPTS = 1 << 10,        // scripts may call it, although it has no key
  NO_SCRIPTS = 1 << 11,        // scripts may not call it, although it has keys
  ALL_SLOTS = 1 << 12,         // it covers the whole cluster, which a script cannot
  BEFORE_AUTH = 1 << 13,       // it needs no authentication
  WHILE_SUBSCRIBED = 1 << 14,  // a subscribed RESP2 connection may send it
  NO_MULTI = 1 << 15,          // it is refused after MULTI
  NOT_QUEUED = 1 << 16,        // it runs at once after MULTI
  CHANGES_CLIENT = 1 << 17,    // in a transaction it may change the connection's state
  SPREADS = 1 << 18,           // like a REPEATABLE write, it may be in a transaction across slots (reach.h)
  ADDS_FIELDS = 1 << 19,       // what a write adds, unless it is a value (write_order.h)
  ADDS_MEMBERS = 1 << 20,
  ADDS_NOTHING = 1 << 21,
  CLUSTER_PORT = 1 << 22,  // only that port offers it
};
}  // namespace CommandFlag

struct Command {
  struct Keys {
    uint8_t first = 0;  // 0: it has none
    int8_t last = 0;    // -1: up to the last word
    uint8_t step = 0;
  };
  // A flag that has a condition here holds only for words that meet it.
  struct Conditions {
    using Test = bool (*)(const Words&);
    Test replaces = nullptr;
    Test isRepeatable = nullptr;
    Test isBlind = nullptr;
    Test reads = nullptr;  // no flag: such words need the role READ too
    Test spreads = nullptr;
  };

  std::string_view name;
  int8_t arity = 0;   // its words; negative: at least so many
  uint8_t roles = 0;  // bits of protocol::UserRole, all of which a user needs
  Keys keys;
  uint32_t flags = 0;  // bits of CommandFlag
  void (*run)(Transaction&, const Words&, Results) = nullptr;  // on the leader
  void (*plan)(Call&) = nullptr;                               // on the forwarder
  Split split = Split::NONE;
  Conditions onlyIf = {};

  constexpr bool has(uint32_t flag) const { return (flags & flag) != 0; }
  bool replaces(const Words& words) const { return holds(CommandFlag::REPLACES, onlyIf.replaces, words); }
  bool isRepeatable(const Words& words) const { return holds(CommandFlag::REPEATABLE, onlyIf.isRepeatable, words); }
  bool isBlind(const Words& words) const { return holds(CommandFlag::BLIND, onlyIf.isBlind, words); }
  bool maySpread(const Words& words) const {
    return isRepeatable(words) || holds(CommandFlag::SPREADS, onlyIf.spreads, words);
  }
  constexpr uint8_t adds() const {
    if (!isWrite() || has(CommandFlag::ADDS_NOTHING | CommandFlag::DELETES)) return 0;
    return has(CommandFlag::ADDS_MEMBERS) ? Adds::MEMBERS : has(CommandFlag::ADDS_FIELDS) ? Adds::FIELDS : Adds::VALUE;
  }
  uint8_t rolesFor(const Words& words) const {
    return onlyIf.reads != nullptr && onlyIf.reads(words) ? roles | protocol::UserRole::READ : roles;
  }
  constexpr bool isWrite() const { return (roles & protocol::UserRole::WRITE) != 0; }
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

 private:
  bool holds(uint32_t flag, Conditions::Test test, const Words& words) const {
    return has(flag) && (test == nullptr || test(words));
  }
};

const std::vector<Command>& commands();
// nullptr: there is none of this name, in any case.
const Command* findCommand(std::string_view name);
Transaction::Reading readingOf(const Command& command);

}  // namespace henge::redis
