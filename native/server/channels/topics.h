// The channels, prefixes and patterns that somebody wants messages of, and who that is: clients of this worker, and
// sinks (sinks.h).
//
// A message finds its channel by one lookup. Prefixes and patterns are kept by their literal beginning, so they cost
// one lookup for each length that such beginnings have, and only patterns that begin like the channel are tried.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "../../commands/budget.h"
#include "../../commands/redis/pattern.h"
#include "../../protocol/peer/feed.h"

namespace henge {

struct Subscriber;
struct Sink;

struct Topic {
  struct Subscription {
    Subscriber* subscriber;
    bool isConfirmed;  // only then it gets messages
  };

  Topic(TopicKind itsKind, std::string_view itsName);
  Topic(const Topic&) = delete;
  Topic& operator=(const Topic&) = delete;

  // About the memory that a topic takes in each worker that knows it.
  static size_t bytesOf(TopicKind kind, std::string_view name);

  const TopicKind kind;
  const std::string name;
  std::unique_ptr<redis::Pattern> pattern;
  std::vector<Subscription> subscriptions;
  std::vector<Sink*> sinks;
  bool isOwn = false;        // this worker is the PUBLISHER that it names
  bool isToldNodes = false;  // the sources of other nodes know that this worker wants it
  bool isToldSiblings = false;
};

class Topics {
 public:
  using ByName = std::unordered_map<std::string_view, std::unique_ptr<Topic>>;

  // nullptr: nobody wants it.
  Topic* find(TopicKind kind, std::string_view name) const;
  Topic& findOrAdd(TopicKind kind, std::string_view name);
  void remove(Topic& topic);
  const ByName& of(TopicKind kind) const { return byKind_[static_cast<size_t>(kind)]; }
  // Replaces *found by the topics that get a message of this channel: the channel itself comes first.
  void match(std::string_view channel, bool isSharded, Budget& budget, std::vector<Topic*>* found) const;

 private:
  std::array<ByName, TOPIC_KINDS> byKind_;
  // Prefixes and patterns: by the length of their literal part, and then by that part.
  std::map<size_t, std::map<std::string, std::vector<Topic*>, std::less<>>> byBeginning_;
};

}  // namespace henge
