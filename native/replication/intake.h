// Takes items from other nodes: apply() takes writes of the slot's leader, merge() takes items that a walk sends
// (catch-up, failover) or a quorum read found. The newest version wins, so items may come twice, late or in any order.
//
// An item is taken from the slot's leader, in every epoch since it began to lead. While this node leads, merge() takes
// items from any node. Both are checked under the segment's lock (docs/internals/replication.md, rule 4).
#pragma once

#include <optional>
#include <string>
#include <unordered_map>

#include "../store/store.h"
#include "copies.h"
#include "walk_forecast.h"
#include "whole_slots.h"

namespace henge {

class Intake {
 public:
  // Items of a walk that are prefetched together, and stored under one lock: some microseconds.
  static constexpr size_t BATCH_ITEMS = 32;

  Intake(Store& store, Copies& copies, WholeSlots& wholeSlots)
      : store_(store), view_(store.view()), writer_(store.writer()), copies_(copies), wholeSlots_(wholeSlots) {}

  // Applies a write of the slot's leader (REPLICATE). With `base` the write changes only the expiry, of exactly that
  // version. Sender 0 is trusted without a check.
  Applied apply(Item item, uint16_t sender, uint32_t epoch, const Version* base);
  // Takes an item from a walk (ITEMS), or a newer one that a quorum read found. The sender is the slot's leader, or any
  // node while this one leads. Only an item in use may evict others.
  Applied merge(Item item, uint16_t sender, uint32_t epoch);
  // merge() for up to BATCH_ITEMS items, which it changes. Writes the result of each to `results`.
  void mergeBatch(Item* items, size_t count, const Arrival& arrival, Applied* results);
  // Whether this node has no copy of the item's slot, which the sender leads.
  bool hasOnlyLostCopy(const Item& item, uint16_t sender);
  // The slot's leader says that clients used an item. True: this node lacks it, and it would be worth its room.
  bool noteUse(const Use& use);
  // Compares with the version that another node has. OK: this node has the same one. VERSION_MISMATCH: it has an older
  // one. EXISTS: it has a newer one, and *newer is the item's record.
  protocol::Status query(const Operation& key, const Version& theirs, uint16_t sender, uint32_t epoch,
                         std::string* newer);

 private:
  // The checks that a record has passed when its segment is locked.
  struct Admission {
    bool isLeaders = false;  // the sender leads the slot
    bool hasRoom = false;
    Chain chain;
    uint32_t bytesNeeded = 0;  // set if the room was too small after all
  };

  KeyPlace localize(Item* item, const Arrival& arrival) const;
  bool isPlain(const Item& item) const;
  size_t mergePlain(const Item* items, const KeyPlace* places, size_t count, const Arrival& arrival, Applied* results);
  void reserveIndex(Index* index, uint16_t slot, double itemsPerSlot) const;
  Applied accept(const Item& item, const KeyPlace& place, const Arrival& arrival);
  Applied storeRecord(const Item& item, const KeyPlace& place, const Arrival& arrival, Admission* admission);
  Applied acceptRecord(const Item& item, const KeyPlace& place, const Arrival& arrival);
  void admitProtected(Draft* draft, const Entry& entry, std::string_view key);
  Applied acceptGhost(const Item& item, const KeyPlace& place, const Arrival& arrival);
  Applied acceptFloor(const Item& item, const Arrival& arrival);
  Draft draftOf(const Item& item, const KeyPlace& place, const Entry& entry, const Chain& chain);
  Applied judge(const Entry& entry, const KeyPlace& place, const Version& version, bool isLeaders) const;
  bool replacesAnyway(const Item& item, const Entry& entry, const KeyPlace& place);
  void noteArrival(const Item& item, const Entry& entry, uint16_t slot);
  void noteTombstone(const Item& tombstone, const Entry& entry, const KeyPlace& place);
  void forgetOlder(Index* index, const Entry& entry, const KeyPlace& place, const Version& version);

  Store& store_;
  View& view_;
  Writer& writer_;
  Copies& copies_;
  WholeSlots& wholeSlots_;
  std::unordered_map<uint16_t, WalkForecast> forecasts_;  // by sender
};

}  // namespace henge
