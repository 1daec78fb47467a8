// A walk over the items that this node leads, which adds them up by the shapes of their keys, and finds the largest.
//
// It goes through the indexes in the order of their buckets, which is several times faster than a walk by rank, and may
// meet an item twice or not at all if an index grows meanwhile. It reads the size of every item, so that a few large
// values or one crowded slot are not missed. Only the work on keys is sampled, by size, once there are many. A store
// with more entries than the limit is sampled by buckets as well.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "../store/quotas.h"
#include "../store/store.h"

namespace henge {

class Survey {
 public:
  struct Sums {
    double items = 0;
    double bytes = 0;         // of keys and values
    double memoryBytes = 0;   // with the records' heads
    double lastingBytes = 0;  // part of `bytes`: without an expiry
    double unreadBytes = 0;   // likewise: never read
    double seen = 0;          // the items that were looked at: in a sample, one key may stand for many

    void add(const Sums& other);
  };
  struct Large {
    uint64_t bytes;
    std::string key;  // its beginning
    uint32_t keyBytes;
    uint64_t ttlMs;
    bool isChunked;
  };

  Survey(Store& store, KeyFilter filter, uint32_t largestMax, uint64_t entriesMax);

  // Works for about a quarter of a millisecond. False: the walk has ended.
  bool step();
  bool isExact() const { return stride_ == 1 && thinning_ == 0; }
  // An item is in one of these two. The second has the larger ids behind the filter's pattern.
  const std::map<std::string, Sums, std::less<>>& shapes() const { return shapes_; }
  const std::map<ShapeAndId, Sums>& ids() const { return ids_; }
  // Markers of tags, locks, and the state of links between regions.
  const Sums& own() const { return own_; }
  // By the prefixes of the quotas, with their markers and locks. Only keys that pass the filter count.
  std::map<std::string, Sums> quotas() const;
  // Of all items, whatever the filter.
  double memoryBytes() const { return memoryBytes_; }
  // The largest first.
  std::vector<Large> largest() const;

 private:
  uint32_t ledSlotsOf(uint32_t segment) const;
  void visitBuckets(uint32_t slots, int64_t* leftNs);
  void visit(const Record& record, uint16_t slot, int64_t* leftNs);
  void add(const Record& record, std::string_view key, double weight);
  void noteIfLarge(const Record& record, uint16_t slot);
  std::string_view keyOf(const Record& record);
  void foldLightShapes();
  void foldLightIds();

  Store& store_;
  View& view_;
  const KeyFilter filter_;
  const uint32_t largestMax_;
  uint32_t stride_ = 1;
  uint32_t segment_ = 0;
  uint64_t bucket_ = 0;
  // Items that have passed the filter. Those that are looked at make up about `thinning_` of their bytes each.
  uint64_t items_ = 0;
  uint64_t bytes_ = 0;
  uint64_t thinning_ = 0;
  uint64_t random_ = 1;
  std::map<std::string, Sums, std::less<>> shapes_;
  std::map<ShapeAndId, Sums> ids_;
  Sums own_;
  Quotas quotas_;
  Sums byQuota_[Quotas::GROUPS];
  double memoryBytes_ = 0;
  std::vector<Large> largest_;  // a heap, the smallest first
  std::string key_;
  std::string owner_;
};

}  // namespace henge
