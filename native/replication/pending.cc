#include "pending.h"

#include <algorithm>
#include <cassert>
#include <utility>

namespace henge {

uint64_t PendingTable::open(Pending pending) {
  assert(!isFull());
  pending.ticket = ++lastTicket_;
  soonestMs_ = std::min(soonestMs_, pending.asker.deadlineMs);
  bytes_ += bytesOf(pending);
  pendings_.emplace(lastTicket_, std::move(pending));
  return lastTicket_;
}

Pending* PendingTable::find(uint64_t ticket) {
  const auto found = pendings_.find(ticket);
  return found == pendings_.end() ? nullptr : &found->second;
}

void PendingTable::close(uint64_t ticket) {
  const auto found = pendings_.find(ticket);
  if (found == pendings_.end()) return;
  bytes_ -= bytesOf(found->second);
  pendings_.erase(found);
  if (pendings_.empty()) soonestMs_ = UINT64_MAX;
}

std::vector<uint64_t> PendingTable::expired(uint64_t nowMs) {
  std::vector<uint64_t> late;
  soonestMs_ = UINT64_MAX;
  for (const auto& [ticket, pending] : pendings_) {
    if (pending.asker.deadlineMs <= nowMs) late.push_back(ticket);
    else soonestMs_ = std::min(soonestMs_, pending.asker.deadlineMs);
  }
  return late;
}

std::vector<uint64_t> PendingTable::tickets() const {
  std::vector<uint64_t> all;
  for (const auto& [ticket, pending] : pendings_) all.push_back(ticket);
  return all;
}

}  // namespace henge
