// The workers that have opened a feed to this one: what each wants, and which messages it has not acknowledged.
#pragma once

#include <map>
#include <unordered_set>

#include "feeds.h"
#include "topics.h"

namespace henge {

struct Sink : FeedEnd {
  bool isSibling = false;
  bool isSynced = false;  // its first SYNC got a response, so it relies on this feed
  bool hasBye = false;
  bool isLeaving = false;  // it has said BYE itself
  uint64_t lastReceipt = 0;
  std::unordered_set<Topic*> topics;
  std::unordered_set<uint64_t> receipts;
};

class Sinks {
 public:
  Sink& add(int32_t connection) { return sinks_[connection]; }
  // nullptr: the connection is not that of a sink.
  Sink* find(int32_t connection) {
    const auto found = sinks_.find(connection);
    return found == sinks_.end() ? nullptr : &found->second;
  }
  void remove(int32_t connection) { sinks_.erase(connection); }
  size_t count() const { return sinks_.size(); }
  auto begin() { return sinks_.begin(); }
  auto end() { return sinks_.end(); }

 private:
  std::map<int32_t, Sink> sinks_;
};

}  // namespace henge
