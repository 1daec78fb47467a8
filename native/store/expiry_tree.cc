#include "expiry_tree.h"

#include "usage/side_memory.h"

namespace henge {

namespace {

constexpr uint32_t FAN_OUT = 32;  // four cache lines

size_t parentsOf(size_t nodes) { return (nodes + FAN_OUT - 1) / FAN_OUT; }

void raiseNode(std::atomic<uint64_t>* node, uint64_t value) {
  uint64_t before = node->load();
  while (value > before && !node->compare_exchange_weak(before, value)) continue;
}

}  // namespace

size_t ExpiryTree::bytesFor(const Shape& shape) {
  size_t all = 1;
  for (size_t nodes = size_t{shape.regionCount} * CHECKPOINTS; nodes > 1; nodes = parentsOf(nodes))
    all += parentsOf(nodes) * FAN_OUT;
  return all * sizeof(Node);
}

ExpiryTree::ExpiryTree(const View& view) {
  levels_[0] = view.side->expiries();
  for (size_t nodes = size_t{view.regionCount} * CHECKPOINTS; nodes > 1; nodes = parentsOf(nodes), top_++)
    levels_[top_ + 1] = levels_[top_] + parentsOf(nodes) * FAN_OUT;
}

uint32_t ExpiryTree::partOf(const View& view, uint32_t offset) {
  return static_cast<uint32_t>((uint64_t{offset} << view.granuleShift) * CHECKPOINTS >> view.regionShift);
}

void ExpiryTree::note(uint32_t part, uint64_t expiresAt) const {
  // Orders this against take(): either that worker sees the record, or this one sees the empty leaf.
  levels_[0][part].fetch_add(0);
  for (uint32_t level = 0, number = part; level <= top_; level++, number /= FAN_OUT)
    raiseNode(&levels_[level][number], ~expiresAt);
}

std::optional<uint32_t> ExpiryTree::take(uint64_t atMs) const {
  uint32_t part = 0;
  for (uint32_t level = top_; level > 0; level--) part = earliestChild(level, part);
  const bool isTaken = levels_[0][part].load() >= ~atMs && levels_[0][part].exchange(0) != 0;
  for (uint32_t level = 1, number = part / FAN_OUT; level <= top_; level++, number /= FAN_OUT) recompute(level, number);
  return isTaken ? std::optional(part) : std::nullopt;
}

// The first among equals, so never a node that only pads its level.
uint32_t ExpiryTree::earliestChild(uint32_t level, uint32_t number) const {
  uint32_t earliest = number * FAN_OUT;
  uint64_t most = 0;
  for (uint32_t child = earliest; child < (number + 1) * FAN_OUT; child++) {
    const uint64_t value = levels_[level - 1][child].load();
    if (value <= most) continue;
    most = value;
    earliest = child;
  }
  return earliest;
}

// The store may overwrite another worker's note. The second look at the children brings it back.
void ExpiryTree::recompute(uint32_t level, uint32_t number) const {
  const auto earliest = [&] { return levels_[level - 1][earliestChild(level, number)].load(); };
  levels_[level][number].store(earliest());
  raiseNode(&levels_[level][number], earliest());
}

}  // namespace henge
