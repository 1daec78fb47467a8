// The prefixes that this cluster shares with other regions (docs/operating/regions.md): which writes cross to them, and
// which keys are misses because their region is out of reach. "Region" here is another cluster, not a piece of memory.
//
// A prefix holds in every Redis database. Reserved keys never cross, except that the end of a tag's marker stands for
// an invalidateTags.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "../store/store.h"

namespace henge {

class SharedKeys final : public LocalKeys {
 public:
  explicit SharedKeys(Store& store) : store_(store) { store.clears().setLocalKeys(this); }
  ~SharedKeys() { store_.clears().setLocalKeys(nullptr); }
  SharedKeys(const SharedKeys&) = delete;
  SharedKeys& operator=(const SharedKeys&) = delete;

  // `list` has for each prefix: u16 length, u8 kind, the prefix. Kind 0: other regions follow it; 1: its sets too; 2:
  // it stays local. `isLinked`: this cluster follows another one or is followed. False: the list is not valid.
  bool share(std::string_view list, bool isLinked);
  // `list` has for each prefix with a limit on the lag: u16 length, u32 milliseconds until its keys are misses, the
  // prefix.
  bool limit(std::string_view list);

  // HOT: the only cost for writes of a cluster that nobody follows.
  bool isFollowed() const { return __builtin_expect(!prefixes_.empty(), 0); }
  bool isLinked() const { return isLinked_; }
  // Whether the operation crosses, provided that it changes its key.
  bool crosses(const Operation& operation) const { return isFollowed() && isShared(operation); }
  // Whether some shared keys may begin with this.
  bool overlaps(std::string_view prefix) const;
  // Appends the entry of a note (docs/internals/protocol.md, "Regions") for an operation that crosses.
  static void appendEntry(const Operation& operation, std::string* entries);
  static void appendEntry(uint8_t kind, std::string_view key, std::string* entries);

  // HOT: one comparison for a read while no region lags. `value` is empty if it was not read.
  bool hides(std::string_view key, uint8_t encoding = 0, std::string_view value = {}) const {
    return __builtin_expect(store_.cachedNowMs() >= firstHiddenAtMs_, 0) && isHidden(key, encoding, value);
  }
  bool mayBeLocal(std::string_view key) const override;
  // Tells watchers of prefixes that have become misses, so that near caches drop their keys.
  void tick();

 private:
  struct Prefix {
    std::string text;
    bool hasSets;
  };
  struct Limit {
    std::string prefix;
    uint64_t hiddenAtMs;
    bool isTold;
  };

  bool isShared(const Operation& operation) const;
  bool isDeclaredLocal(std::string_view key) const;
  bool isHidden(std::string_view key, uint8_t encoding, std::string_view value) const;

  Store& store_;
  std::vector<Prefix> prefixes_;
  std::vector<std::string> localPrefixes_;
  bool isLinked_ = false;
  std::vector<Limit> limits_;
  uint64_t firstHiddenAtMs_ = UINT64_MAX;
};

}  // namespace henge
