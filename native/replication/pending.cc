#include "pending.h"

#include <algorithm>
#include <cassert>
#include <utility>

namespace henge {

bool PendingTable::hasRoomFor(int32_t connection, size_t requests, size_t bytes) const {
  if (size() + requests > REQUESTS_MAX || bytes_ + bytes >= BYTES_MAX) return false;
  const Share share = shareOf(connection);
  return share.requests < REQUESTS_MAX - size() && share.bytes < BYTES_MAX - bytes_;
}

Share PendingTable::shareOf(int32_t connection) const {
  const auto found = shares_.find(connection);
  return found == shares_.end() ? Share() : found->second;
}

uint64_t PendingTable::open(Pending pending) {
  assert(!isFull());
  pending.ticket = ++lastTicket_;
  soonestMs_ = std::min(soonestMs_, pending.asker.deadlineMs);
  bytes_ += bytesOf(pending);
  Share& share = shares_[pending.asker.connection];
  share.requests++;
  share.bytes += bytesOf(pending);
  if (pending.sentBytes > 0) share.writes++;
  share.sentBytes += pending.sentBytes;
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
  const Pending& pending = found->second;
  bytes_ -= bytesOf(pending);
  Share& share = shares_[pending.asker.connection];
  share.bytes -= bytesOf(pending);
  if (pending.sentBytes > 0) share.writes--;
  share.sentBytes -= pending.sentBytes;
  if (--share.requests == 0) shares_.erase(pending.asker.connection);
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
