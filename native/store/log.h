// A worker's two logs: NEW for items nobody has asked for twice, KEPT for the others. Each has one open region that
// this worker alone appends to, so appending needs no lock.
//
// Room is secured before a segment's lock is taken, since that may mean evicting; the record itself is written under
// the lock, where its version and heat are known, and becomes reachable by one store of its offset. The head moves
// before that store: a death in between leaves a dead record, never a reachable one outside the log.
//
// A record that does not fit into the rest of a region leaves the end of its value there, as a fragment, and stands in
// the next region itself: so regions are full, however large the values are.
#pragma once

#include <vector>

#include "pool.h"
#include "record.h"

namespace henge {

class Log {
 public:
  Log(View& view, uint32_t workerIndex, uint32_t kind) : view_(view), workerIndex_(workerIndex), kind_(kind) {}
  Log(const Log&) = delete;
  Log& operator=(const Log&) = delete;

  // Whether `bytes` fit into the open region, a new stamp included.
  bool hasRoom(uint32_t bytes) const { return region_ != NO_REGION && bytes <= room(); }
  // How much of a payload a fragment in the open region can take: all that is wanted, or what fills the region up; 0
  // when that is too little to be worth a fragment.
  uint32_t pieceOf(uint32_t wanted) const {
    const uint32_t left = region_ == NO_REGION ? 0 : room() & ~(view_.granule() - 1);
    const uint32_t payload = left <= sizeof(FragmentHead) ? 0 : left - static_cast<uint32_t>(sizeof(FragmentHead));
    if (payload >= wanted) return wanted;
    return payload >= view_.pieceBytesMin() ? payload : 0;
  }
  // Rotates to a fresh region. False: none beyond the reserve.
  bool rotate(uint32_t reserve) {
    const uint32_t fresh = Pool(view_).claim(kind_, workerIndex_, reserve);
    if (fresh == NO_REGION) return false;
    sealCurrent();
    region_ = fresh;
    return true;
  }
  // Rotates to an empty region that this worker owns.
  void rotateTo(uint32_t region) {
    Pool(view_).reopen(region, kind_, workerIndex_);
    sealCurrent();
    region_ = region;
  }
  // Gives up the open region, before the worker index that owns it is given back.
  void close() {
    unhold();
    sealCurrent();
  }
  // While held, filled regions stay open, and so cannot be evicted: they hold fragments that nothing points to yet.
  void hold() { isHolding_ = true; }
  bool isHolding() const { return isHolding_; }
  void unhold() {
    isHolding_ = false;
    for (const uint32_t region : held_) Pool(view_).seal(region);
    held_.clear();
  }

  char* headAt() const { return view_.region(region_) + view_.regionMetas[region_].head; }
  // Writes a record at the head, for which there must be room, and returns its size. commit() makes it part of the log.
  uint32_t write(const Draft& draft) const {
    Record::write(view_, headAt(), draft, internStamp(view_, region_, draft.version));
    return Record(view_, view_.offsetOf(headAt())).size();
  }

  // Appends a copy of a record, for which there must be room. Returns its offset. 0: the copy would have another size,
  // since one of the two needs a stamp of its own.
  uint32_t copy(const Record& from, Heat heat) {
    const uint8_t stamp = from.hasOwnStamp() ? OWN_STAMP : internStamp(view_, region_, from.version());
    if (stamp == OWN_STAMP) return 0;
    auto* head = reinterpret_cast<RecordHead*>(headAt());
    memcpy(headAt(), view_.at(from.offset()), from.size());
    head->stamp = stamp;
    head->heat = heat;
    return commit(from.size());
  }

  // Appends a fragment, for which there must be room; its payload is given in two parts. Returns its offset.
  uint32_t appendFragment(const KeyPlace& place, uint32_t next, std::string_view first, std::string_view second = {}) {
    const auto bytes = static_cast<uint32_t>(first.size() + second.size());
    auto* fragment = reinterpret_cast<FragmentHead*>(headAt());
    *fragment = FragmentHead{next, static_cast<uint32_t>(place.hash), Word::make(bytes, RecordKind::FRAGMENT, 0, 0),
                             static_cast<uint32_t>(place.hash >> 32), place.slot};
    char* to = reinterpret_cast<char*>(fragment + 1);
    if (!first.empty()) memcpy(to, first.data(), first.size());
    if (!second.empty()) memcpy(to + first.size(), second.data(), second.size());
    return commit(view_.rounded(static_cast<uint32_t>(sizeof(FragmentHead)) + bytes));
  }

  // Makes the bytes written at the head part of the log; returns their offset.
  uint32_t commit(uint32_t bytes) {
    RegionMeta& meta = view_.regionMetas[region_];
    const uint32_t at = meta.head;
    const uint32_t part = at / (view_.geometry.regionBytes / CHECKPOINTS);
    if (meta.checkpoint[part] == 0) meta.checkpoint[part] = at;
    __atomic_store_n(&meta.head, at + bytes, __ATOMIC_RELEASE);
    return view_.offsetOf(view_.region(region_) + at);
  }

 private:
  // Without the table of stamps, and one stamp more.
  uint32_t room() const {
    const RegionMeta& meta = view_.regionMetas[region_];
    const auto stampsBytes = static_cast<uint32_t>(meta.stamps * sizeof(Stamp) + view_.rounded(sizeof(Stamp)));
    const uint32_t end = view_.geometry.regionBytes - stampsBytes;
    return meta.head < end ? end - meta.head : 0;
  }

  void sealCurrent() {
    if (region_ == NO_REGION) return;
    if (isHolding_) {
      held_.push_back(region_);
    } else {
      Pool(view_).seal(region_);
    }
    region_ = NO_REGION;
  }

  View& view_;
  uint32_t workerIndex_;
  uint32_t kind_;
  uint32_t region_ = NO_REGION;
  bool isHolding_ = false;
  std::vector<uint32_t> held_;
};

}  // namespace henge
