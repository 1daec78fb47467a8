// The watches of the clients whose requests one forwarding connection carries. The target has a single watch for all
// of them, so an event crosses the network once, and a slow client loses only its own events.
//
//   clients' WATCH ─▶ one WATCH with all their prefixes ─▶ target
//   clients        ◀─ Watchers: filtered, numbered anew ◀─ its events and gaps
//
// A client's WATCH is completed by the response to a WATCH that was sent after it. So the response proves, as on a
// direct connection, that the target runs and has the prefixes. The near cache's limit on stale values rests on that.
// One WATCH is under way at a time, and serves all clients that asked before it.
#pragma once

#include <optional>

#include "../../replication/link.h"
#include "../connections/watchers.h"
#include "lanes.h"

namespace henge {

class RelayedWatches {
 public:
  // Bytes of events that wait for the next batch, above which they are lost.
  static constexpr size_t WAITING_BYTES_MAX = 4 * 1024 * 1024;
  // How long the target may go on watching prefixes that no client needs. Clients that come and go must not make this
  // worker sort all prefixes each time.
  static constexpr uint64_t SURPLUS_MS_MAX = 1'000;

  explicit RelayedWatches(Worker& worker) : watchers_(worker, &heard_) {}
  RelayedWatches(const RelayedWatches&) = delete;
  RelayedWatches& operator=(const RelayedWatches&) = delete;

  Watchers& watchers() { return watchers_; }
  // Takes a client's WATCH. False: the list is too long, or not valid.
  bool ask(const Awaited& request, std::string_view prefixes);
  // Called about every 100 ms.
  void tick(uint64_t nowMs);

  // The value of the WATCH that is to be sent now, if any.
  std::optional<std::string_view> takeDue();
  // Takes the target's response to it, and returns the clients' requests that it completes.
  std::vector<Awaited> confirm(const Reply& reply);
  // Takes a pushed frame. False: it is not valid.
  bool hear(const Reply& reply);
  // All requests without a response, the oldest first.
  std::vector<Awaited> takeOpen();

 private:
  void relist();

  HeardEvents heard_;
  Watchers watchers_;
  std::vector<std::string> prefixes_;  // for the target; sorted, and none begins with another one
  std::string list_;                   // the value of the last WATCH
  uint64_t listedChanges_ = 0;         // Watchers::changes() when `prefixes_` were made
  uint64_t tidyAtMs_ = 0;
  bool isLacking_ = false;  // a client has a prefix that `prefixes_` do not cover
  bool isDue_ = false;      // a WATCH is to be sent even if no client asks
  bool isAsking_ = false;
  std::vector<Awaited> asked_;    // came before the WATCH that is under way
  std::vector<Awaited> waiting_;  // came after it; the clients' windows bound both
  uint64_t expected_ = 0;         // the number of the target's next event
};

}  // namespace henge
