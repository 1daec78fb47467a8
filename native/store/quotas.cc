#include "quotas.h"

#include <algorithm>

#include "databases.h"
#include "reserved.h"
#include "usage/side_memory.h"

namespace henge {

namespace {

// The first entries of a row of the trie, before those of the prefixes' bytes: the way for any other byte, and the
// group of keys whose walk ends here.
constexpr uint32_t GROUP_COLUMN = 1;
constexpr uint32_t BYTE_COLUMNS_FROM = 2;

bool isSame(const Quota& a, const Quota& b) {
  return a.prefix() == b.prefix() && a.minBytes == b.minBytes && a.maxBytes == b.maxBytes && a.minShare == b.minShare &&
         a.maxShare == b.maxShare;
}

}  // namespace

void QuotaTable::set(const std::vector<Quota>& wanted) {
  std::vector<Quota> next(MAX);
  std::vector<Quota> added;
  for (const Quota& quota : wanted) {
    const auto hasPrefix = [&](const Quota& other) { return other.prefix() == quota.prefix(); };
    const auto place = static_cast<size_t>(std::find_if(quotas, quotas + MAX, hasPrefix) - quotas);
    if (place < MAX) next[place] = quota;
    else added.push_back(quota);
  }
  for (uint32_t place = 0; place < MAX && !added.empty(); place++) {
    if (next[place].prefixBytes != 0) continue;
    next[place] = added.back();
    added.pop_back();
    evicted[place].items = evicted[place].bytes = 0;
  }
  if (std::equal(next.begin(), next.end(), quotas, isSame)) return;
  const uint32_t changing = generation.load() | 1;
  generation.store(changing);
  std::atomic_thread_fence(std::memory_order_release);
  std::copy(next.begin(), next.end(), quotas);
  generation.store(changing + 1);
}

// During a change the old copy stays in force.
void Quotas::refresh() {
  const QuotaTable& table = view_.side->header().quotas;
  const uint32_t generation = table.generation.load(std::memory_order_acquire);
  if (generation == generation_ || generation % 2 != 0) return;
  std::vector<Quota> read(table.quotas, table.quotas + MAX);
  std::atomic_thread_fence(std::memory_order_acquire);
  if (table.generation.load() != generation) return;
  generation_ = generation;
  quotas_ = std::move(read);
  build();
}

// Shorter prefixes go in first, so that each new node inherits the longest match above it.
void Quotas::build() {
  std::vector<uint32_t> order;
  std::fill_n(columns_, std::size(columns_), uint16_t{0});
  width_ = BYTE_COLUMNS_FROM;
  for (uint32_t group = 0; group < MAX; group++) {
    if (quotas_[group].prefixBytes != 0) order.push_back(group);
    for (const char byte : quotas_[group].prefix()) {
      uint16_t& column = columns_[static_cast<uint8_t>(byte)];
      if (column == 0) column = static_cast<uint16_t>(width_++);
    }
  }
  nodes_.clear();
  if (order.empty()) return quotas_.clear();
  const auto isShorter = [&](uint32_t a, uint32_t b) { return quotas_[a].prefixBytes < quotas_[b].prefixBytes; };
  std::sort(order.begin(), order.end(), isShorter);
  const auto addNode = [&](uint32_t group) {
    const auto row = static_cast<uint32_t>(nodes_.size());
    nodes_.resize(row + width_);
    nodes_[row + GROUP_COLUMN] = group;
    return row;
  };
  addNode(REST);
  for (const uint32_t group : order) {
    uint32_t row = 0;
    for (const char byte : quotas_[group].prefix()) {
      const uint32_t way = row + columns_[static_cast<uint8_t>(byte)];
      const uint32_t next = nodes_[way] != 0 ? nodes_[way] : addNode(nodes_[row + GROUP_COLUMN]);
      row = nodes_[way] = next;
    }
    nodes_[row + GROUP_COLUMN] = group;
  }
}

// Hot path of eviction: two loads for each byte that the key shares with a prefix.
uint32_t Quotas::groupOf(std::string_view key) const {
  if (isEmpty()) return REST;
  const char* const end = key.data() + key.size();
  const char* at = key.data() + (hasDatabasePrefix(key) ? DATABASE_PREFIX_BYTES : 0);
  const auto restIs = [&](std::string_view text) {
    return std::string_view(at, static_cast<size_t>(end - at)).substr(0, text.size()) == text;
  };
  uint32_t row = 0;
  while (at < end) {
    const char byte = *at;
    const uint32_t next = nodes_[row + columns_[static_cast<uint8_t>(byte)]];
    if (next == 0) break;
    row = next;
    at += byte == '{' && restIs(reserved::SPREAD) ? reserved::SPREAD.size() : 1;
  }
  const uint32_t group = nodes_[row + GROUP_COLUMN];
  return group == REST && restIs(reserved::MARK) && reserved::isOfTags(key) ? SHARED_MARKERS : group;
}

std::string_view Quotas::keyHeadOf(const Record& record) const {
  const char* key = view_.at(record.offset()) + record.payloadAt();
  const auto room = static_cast<size_t>(view_.regions + view_.regionArea() - key);
  return {key, std::min<size_t>(std::min(record.keyBytes(), record.inlineBytes()), room)};
}

}  // namespace henge
