// The keys whose versions a leader has forgotten while it waits for absent copies (docs/internals/replication.md, rule
// 21). A full stand-in soon evicts what it has written. Its floor then refuses every older item, although few of their
// keys were overwritten. A Bloom filter of those keys lets the others in.
//
// A provisional write overwrites nothing that absent copies have (provisional.h). The filter has a forgotten
// successor under another hash, which refuses only versions up to the slot's newest one. Baseless ones are left out.
//
// A false positive is a miss, as after an eviction. The filter is in the side memory, whose pages cost nothing until
// they are written. Without it, as after a restart, the floor decides alone.
#pragma once

#include "view.h"

namespace henge {

class ForgottenKeys {
 public:
  static size_t bytesFor(const Constants& constants);

  explicit ForgottenKeys(const View& view);

  // Before slots begin: empties the filter, unless a slot still depends on it.
  void prepare() const;

  // --- under the lock of the slot's segment ---
  // From now on the filter has every key that raises the slot's floor.
  void begin(uint16_t slot) const;
  // The floor rises for keys that are not known.
  void end(uint16_t slot) const;
  void add(uint64_t hash, uint16_t slot, const Version& version) const;
  // Whether this node has certainly forgotten no version of the key that is as new as this one.
  bool spares(uint64_t hash, uint16_t slot, const Version& version) const;
  // Whether the filter covers the slot, and errs for fewer than one key in 20,000.
  bool isPrecise(uint16_t slot) const;

 private:
  struct Start;
  struct Head;

  bool isShared() const;
  bool covers(uint16_t slot) const;
  bool has(uint64_t hash) const;
  uint64_t bitOf(uint64_t hash, uint32_t probe) const;

  const View& view_;
  Head* head_;
  Start* starts_;
  std::atomic<uint64_t>* words_;
  uint64_t bits_;
};

}  // namespace henge
