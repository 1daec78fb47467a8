// Memory quotas: limits for groups of keys, which decide only who is evicted (docs/operating/usage.md#quotas).
//
// The primary process writes the table into the side memory, and each worker reads it into a trie of its own. Records
// do not know their group, so a change applies to existing items at once. eligibility.h enforces the limits.
#pragma once

#include <atomic>
#include <bitset>
#include <string_view>
#include <vector>

#include "record.h"

namespace henge {

// A limit of 0 is none. Bytes are those of keys and values in one copy of the whole cluster. Shares are of the memory
// that this node's items take.
struct Quota {
  static constexpr size_t PREFIX_BYTES_MAX = 200;

  uint64_t minBytes;
  uint64_t maxBytes;
  double minShare;
  double maxShare;
  uint8_t prefixBytes;  // 0: this place of the table is free
  char prefixText[PREFIX_BYTES_MAX];

  std::string_view prefix() const { return {prefixText, std::min<size_t>(prefixBytes, PREFIX_BYTES_MAX)}; }
  bool hasMin() const { return minBytes != 0 || minShare != 0; }
};

// A prefix keeps its place, and so its counts, for as long as it has a quota.
struct QuotaTable {
  static constexpr uint32_t MAX = 64;
  struct Evicted {
    std::atomic<uint64_t> items;
    std::atomic<uint64_t> bytes;
  };

  // At most MAX quotas, with different prefixes. One process at a time may call it.
  void set(const std::vector<Quota>& wanted);

  std::atomic<uint32_t> generation;  // odd during a change
  Quota quotas[MAX];
  Evicted evicted[MAX];
};

// A worker's copy of the table. A *group* is a place of the table, or one of the two behind it.
class Quotas {
 public:
  static constexpr uint32_t MAX = QuotaTable::MAX;
  static constexpr uint32_t REST = MAX;
  // Tag markers of a namespace that has no quota itself, but contains one. They serve that quota's values too.
  static constexpr uint32_t SHARED_MARKERS = MAX + 1;
  static constexpr uint32_t GROUPS = MAX + 2;
  using Groups = std::bitset<GROUPS>;

  explicit Quotas(const View& view) : view_(view) {}

  // Reads the table again if it has changed.
  void refresh();
  bool isEmpty() const { return nodes_.empty(); }
  uint32_t generation() const { return generation_; }
  // MAX places, or none if isEmpty().
  const std::vector<Quota>& all() const { return quotas_; }

  // The quota with the longest prefix of the key, in any Redis database. A chunk belongs where its value does.
  uint32_t groupOf(std::string_view key) const;
  // Needs no lock, and then stays within the memory whatever it finds there.
  uint32_t groupOf(const Record& record) const { return isEmpty() ? REST : groupOf(keyHeadOf(record)); }
  // As much of the key as the record itself holds.
  std::string_view keyHeadOf(const Record& record) const;

 private:
  void build();

  const View& view_;
  uint32_t generation_ = 0;
  std::vector<Quota> quotas_;
  // The trie has a row for each node and a column for each byte that occurs in a prefix. Column 0 is for all others.
  // Its entries are the offsets of rows; 0 ends the walk.
  uint16_t columns_[256] = {};
  uint32_t width_ = 0;
  std::vector<uint32_t> nodes_;
};

}  // namespace henge
