// Finds the entries of some homes of an index (index.h) while reading as few records as possible.
//
// An entry does not name its home: only the hash of its key does, and reading the key is a likely cache miss. But an
// entry's tag allows only half of the strides, which rules out half of the entries in an overflow bucket. And
// neighbouring homes overflow into the same buckets, so a run of homes reads each bucket once.
#pragma once

#include <cassert>

#include "index.h"

namespace henge {

// The hash of Record::place(), without the cost of the slot. An entry's tag has that.
inline uint64_t hashOfRecord(const View& view, uint32_t offset) {
  const Record record(view, offset);
  return record.kind() == RecordKind::ITEM && !record.isBig() ? view.hash(record.key()) : record.place().hash;
}

// The buckets in which a lookup may find the entries of some homes, each bucket once.
class HomeBuckets {
 public:
  // Eight homes of a full index take some twenty.
  static constexpr uint32_t BUCKETS_MAX = 40;

  struct Reached {
    Bucket* bucket;
    uint32_t strides;  // that lead here from one of the homes; all of them if it is a home itself

    // False: the place is empty, or its entry belongs to none of the homes.
    bool mayHave(uint32_t at) const {
      const uint32_t allowed = ((1u << STRIDES_ALLOWED) - 1) << Index::strideIndex(bucket->tag[at], 0);
      return bucket->offset[at] != 0 && ((allowed | allowed >> STRIDE_COUNT) & strides) != 0;
    }
  };

  bool hasRoom() const { return count_ + 1 + STRIDE_COUNT <= BUCKETS_MAX; }
  void add(const Index& index, const Home& home) {
    assert(hasRoom());
    Bucket* own = index.bucket(home.number);
    reach(own, (1u << STRIDE_COUNT) - 1);
    for (uint32_t strides = own->strides; strides != 0; strides &= strides - 1) {
      const auto stride = static_cast<uint32_t>(__builtin_ctz(strides));
      reach(index.bucket(Index::displaced(home, stride)), 1u << stride);
    }
  }

  const Reached* begin() const { return reached_; }
  const Reached* end() const { return reached_ + count_; }

 private:
  void reach(Bucket* bucket, uint32_t strides) {
    for (uint32_t i = 0; i < count_; i++) {
      if (reached_[i].bucket != bucket) continue;
      reached_[i].strides |= strides;
      return;
    }
    __builtin_prefetch(bucket);
    reached_[count_++] = Reached{bucket, strides};
  }

  Reached reached_[BUCKETS_MAX];
  uint32_t count_ = 0;
};

}  // namespace henge
