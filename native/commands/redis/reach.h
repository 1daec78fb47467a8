// The slots that a transaction reaches, and what it does there.
//
// Only one slot is atomic. Across slots a transaction may run if it is no worse than an MGET or an MSET: it only reads,
// or it only writes what no stored value decides. Any other could give results that no order of transactions explains.
#pragma once

#include <optional>

#include "../routes.h"
#include "table.h"

namespace henge::redis {

class Reach {
 public:
  // Takes a checked command of a client.
  void add(const Command& command, const Words& words, const Routes& routes);
  // Takes a key that the transaction depends on.
  void addWatched(std::string_view key, const Routes& routes);

  bool isEmpty() const { return !slot_ && !crossesSlots_; }
  // Whether the transaction may run in several parts.
  bool mayBeSplit() const { return !decides_ && !(reads_ && writes_); }
  bool isRefused() const { return crossesSlots_ && !mayBeSplit(); }

 private:
  void addKey(std::string_view key, const Routes& routes);

  std::optional<uint16_t> slot_;  // of the first key
  bool crossesSlots_ = false;
  bool reads_ = false;
  bool writes_ = false;
  bool decides_ = false;  // a write depends on what is stored
};

}  // namespace henge::redis
