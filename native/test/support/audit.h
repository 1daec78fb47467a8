// The rules for a store in which no operation is running: all locks are free, all entries can be found and are
// complete, no two entries point to one record or fragment, and all counters equal a recount. Returns the first
// violation, or an empty string.
#pragma once

#include <set>
#include <string>

#include "../../store/index.h"
#include "../../store/memory.h"
#include "../../store/retention.h"

namespace audit {

using namespace henge;

inline std::string at(const char* what, uint64_t a, uint64_t b = 0) {
  return std::string(what) + " (" + std::to_string(a) + ", " + std::to_string(b) + ")";
}

// Bytes from the start of its region.
inline uint32_t bytesInRegion(const View& view, uint32_t offset) {
  return static_cast<uint32_t>(view.at(offset) - view.region(view.regionOf(offset)));
}

inline bool isFragment(const View& view, uint32_t offset) {
  if (!view.inRegions(offset)) return false;
  const uint32_t start = bytesInRegion(view, offset);
  const uint32_t room = view.geometry.regionBytes - start;
  if (start < REGION_HEAD_BYTES || room < sizeof(FragmentHead)) return false;
  const FragmentHead* fragment = fragmentAt(view, offset);
  if (Word::kind(fragment->word) != RecordKind::FRAGMENT) return false;
  const uint32_t bytes = Word::payload(fragment->word);
  return bytes > 0 && bytes <= room - sizeof(FragmentHead);
}

// Whether the bytes at this offset can be a record: its kind and lengths are valid, and it ends within its region.
inline bool isRecord(const View& view, uint32_t offset) {
  if (!view.inRegions(offset)) return false;
  const uint32_t start = bytesInRegion(view, offset);
  const uint32_t room = view.geometry.regionBytes - start;
  if (start < REGION_HEAD_BYTES || room < sizeof(RecordHead)) return false;
  const Record record(view, offset);
  const uint32_t word = record.word();
  if (Word::kind(word) == RecordKind::FRAGMENT) return isFragment(view, offset);
  if (record.payloadAt() > room || record.size() > room) return false;
  if (Word::kind(word) == RecordKind::TOMBSTONE)
    return !record.isBig() && record.head()->keyLength == TOMBSTONE_KEY_BYTES;
  if (!record.isBig()) return record.head()->keyLength > 0;
  const Big big = record.big();
  if (big.keyLength == 0 || big.keyLength > protocol::Limit::KEY_BYTES_MAX) return false;
  if (big.valueLength > protocol::Limit::VALUE_BYTES_MAX) return false;
  const uint64_t total = static_cast<uint64_t>(big.keyLength) + big.valueLength;
  return big.firstFragment == 0 ? total == record.inlineBytes() : total > record.inlineBytes();
}

struct Sums {
  uint64_t entries = 0;
  uint64_t items = 0;
  uint64_t tombstones = 0;
  uint64_t bytes = 0;
};

class Audit {
 public:
  explicit Audit(Memory& memory) : view_(memory.view()) {}

  std::string run() {
    for (uint32_t i = 0; i < view_.geometry.segments && problem_.empty(); i++) segment(i);
    const uint64_t counted = Retention(view_).protectedBytes();
    if (counted != protectedBytes_) wrong(at("protected bytes miscounted", counted, protectedBytes_));
    return problem_;
  }

 private:
  void wrong(const std::string& what) {
    if (problem_.empty()) problem_ = what;
  }

  void segment(uint32_t number) {
    Segment& segment = view_.segments[number];
    if (segment.lock.load() != 0) wrong(at("a lock is held", number, segment.lock.load()));
    if (segment.pages << view_.pageShift < segment.buckets)
      wrong(at("fewer pages than buckets need", number, segment.pages));
    Index index(view_, number, 0);
    Sums sums;
    for (uint32_t b = 0; b < segment.pages << view_.pageShift; b++) {
      const Bucket* bucket = index.bucket(b);
      for (uint32_t e = 0; e < ENTRIES; e++) {
        if (bucket->offset[e] != 0) entry(index, bucket, b, e, &sums);
        if (bucket->offset[e] == 0 && bucket->tag[e] != 0) wrong(at("a tag without an entry", number, b));
        if (!problem_.empty()) return;
      }
    }
    if (sums.entries != segment.entries) wrong(at("entries miscounted", segment.entries, sums.entries));
    if (sums.items != segment.items) wrong(at("items miscounted", segment.items, sums.items));
    if (sums.tombstones != segment.tombstones) wrong(at("tombstones miscounted", segment.tombstones, sums.tombstones));
    if (sums.bytes != segment.bytes) wrong(at("bytes miscounted", segment.bytes, sums.bytes));
  }

  void entry(Index& index, const Bucket* bucket, uint32_t number, uint32_t e, Sums* sums) {
    const uint32_t offset = bucket->offset[e];
    if (!isRecord(view_, offset)) return wrong(at("an entry without a record", number, offset));
    const Record record(view_, offset);
    if (record.kind() != RecordKind::ITEM && record.kind() != RecordKind::TOMBSTONE)
      return wrong(at("an entry of a dead record", offset));
    if ((record.word() & Word::UPDATING) != 0) return wrong(at("a record left in the middle of an overwrite", offset));
    claim(offset, record.size());
    const KeyPlace place = record.place();
    const Entry found = index.findOffset(place.hash, place.slot, offset);
    if (found.bucket != bucket || found.at != e) return wrong(at("an entry that lookups do not find", number, e));
    if (record.isBig()) chain(record, place);
    sums->entries++;
    sums->bytes += index.bytesOf(record);
    if (record.isProtected()) protectedBytes_ += index.bytesOf(record);
    (record.kind() == RecordKind::TOMBSTONE ? sums->tombstones : sums->items)++;
  }

  void chain(const Record& record, const KeyPlace& place) {
    uint64_t bytes = record.inlineBytes();
    for (uint32_t offset = record.big().firstFragment; offset != 0 && problem_.empty();) {
      if (!isFragment(view_, offset)) return wrong(at("a chain that breaks", record.offset(), offset));
      const KeyPlace its = Record(view_, offset).place();
      if (its.hash != place.hash || its.slot != place.slot)
        return wrong(at("a chain that ends in another's", record.offset(), offset));
      claim(offset, Record(view_, offset).size());
      bytes += Word::payload(fragmentAt(view_, offset)->word);
      offset = fragmentAt(view_, offset)->next;
    }
    if (bytes != static_cast<uint64_t>(record.keyBytes()) + record.valueBytes())
      wrong(at("a chain of another length", record.offset(), bytes));
  }

  void claim(uint32_t offset, uint32_t bytes) {
    if (!claimed_.insert(offset).second) wrong(at("two claims on one record", offset));
    const uint32_t region = view_.regionOf(offset);
    const RegionKind kind = RegionState::kind(view_.regionStates[region].load());
    if (kind == RegionKind::FREE || kind == RegionKind::INDEX)
      wrong(at("a record in a region that holds none", offset, region));
    if (bytesInRegion(view_, offset) + bytes > view_.regionMetas[region].head)
      wrong(at("a record beyond its log's head", offset, region));
  }

  View& view_;
  std::set<uint32_t> claimed_;
  uint64_t protectedBytes_ = 0;
  std::string problem_;
};

inline std::string problemOf(Memory& memory) { return Audit(memory).run(); }

}  // namespace audit
