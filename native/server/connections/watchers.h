// Connections that watch keys: the prefixes that each one watches, and the frames with its events.
//
// Events are sent in batches, some hundred a second at most, and fewer if there are many watchers: otherwise a busy
// node would wake every watcher for every write. The keys of a batch are sorted, so that watchers of other keys cost
// little. A watcher that does not read loses events. It notices by the numbers: each event has a number, and a loss
// takes one too.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "../../commands/budget.h"
#include "../../commands/worker.h"

namespace henge {

constexpr size_t EVENT_HEAD_BYTES = 3;  // an event's kind, and the length of its key

// Events of another node that wait for the next batch.
struct HeardEvents {
  std::string bytes;  // as in a frame
  bool hasLost = false;
};

class Watchers {
 public:
  // Sends whole frames. False: the connection has too much to read already.
  using Send = std::function<bool(int32_t connection, std::string frames)>;

  // With `heard`, the events come from there instead of this node's store.
  explicit Watchers(Worker& worker, HeardEvents* heard = nullptr) : worker_(worker), heard_(heard) {}

  // Replaces the prefixes that a connection watches; *next is then the number of its next event. An empty list ends its
  // watching. False: the list is too long, or not valid.
  // A forwarder gets a clear as an event instead of a gap, so that it can tell which of its clients are concerned.
  bool set(int32_t connection, std::string_view prefixes, uint64_t* next, bool isForwarder = false);
  void remove(int32_t connection);
  size_t count() const { return watches_.size(); }
  // Grows whenever a connection's prefixes change.
  uint64_t changes() const { return changes_; }
  std::vector<int32_t> connections() const;
  std::vector<std::string_view> allPrefixes() const;
  const std::vector<std::string>& prefixesOf(int32_t connection);
  // The number of the connection's next event, and whether a loss that it has not been told of will take that number.
  uint64_t nextOf(int32_t connection);
  bool hasLost(int32_t connection);

  // Sends all new events, unless the pause since the last batch is not over. Many watchers take several quanta.
  // `sharers`: how many objects of this class share the part of the worker's time that one may take.
  void tell(uint64_t nowNs, Budget& budget, const Send& send, uint64_t sharers = 1);
  // Some watchers have not got the present batch yet.
  bool isTelling() const { return untold_ > 0; }
  // How long tell() has nothing to do; UINT64_MAX: until there are events.
  uint64_t idleNs(uint64_t nowNs) const;
  // Called about every 100 ms: the next tell() also tells watchers that lost events, if they read again.
  void tick() { isTicked_ = true; }

 private:
  struct Watch {
    int32_t connection;
    std::vector<std::string> prefixes;  // sorted; none begins with another one
    uint64_t next = 0;
    bool hasLost = false;
    bool isForwarder = false;
    std::vector<std::string_view> clears = {};  // a forwarder's, of the present batch
  };

  std::vector<Watch>::iterator find(int32_t connection);
  void listen(bool isListening);
  void narrow();
  bool areEventsWaiting() const;
  void takeEvents();
  void tellOne(Watch* watch, Budget& budget, const Send& send);
  std::vector<std::string_view> eventsFor(const Watch& watch);
  std::string framesFor(Watch* watch);

  Worker& worker_;
  HeardEvents* const heard_;
  uint64_t changes_ = 0;
  std::vector<Watch> watches_;
  std::string bytes_;                     // the events of the present batch, as in a frame
  std::vector<std::string_view> events_;  // each of them
  std::vector<std::string_view> byKey_;   // the same in the order of their keys; empty until somebody needs it
  uint64_t toldAtNs_ = 0;
  uint64_t pauseNs_ = 0;  // the pause after `toldAtNs_`
  size_t told_ = 0;       // watches that have the present batch; the first ones
  size_t untold_ = 0;     // those after them that are to get it
  bool isTicked_ = false;
};

}  // namespace henge
