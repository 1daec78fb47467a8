// Events for watchers: which keys were written, deleted or have expired. Each worker notes the events of its writes in
// its own ring in shared memory, and every worker that has watchers reads all rings.
//
//   ring:  ... kind 1, key length 2, key | kind, length, key | ...        as they stand in a frame
// (docs/internals/protocol.md)
//              ▲ a reader's position                 ▲ ended: readable up to here
//                                                      ▲ begun: may be written up to here
//
// A writer never waits: it overwrites the oldest events. A reader copies events, and then checks whether the writer has
// overwritten them meanwhile; if so, this reader alone has lost events. An event is noted under the lock of the key's
// segment, before the write is published. So a client that reads the key after its event gets the new value, and a
// worker's death loses no event of a write that took effect.
#pragma once

#include <array>
#include <string>
#include <string_view>

#include "reserved.h"
#include "view.h"

namespace henge {

// Besides the kinds of protocol::EventKind: keys with this prefix were cleared, among them some that cannot be named.
constexpr uint8_t EVENT_CLEARED = 0xff;

class Events {
 public:
  Events(View& view, uint32_t workerIndex) : view_(view), workerIndex_(workerIndex) {}

  // HOT: the only cost of events for a write while there are no watchers.
  bool areWatched() const { return __builtin_expect((watchingWorkers() & ALL_WORKERS) != 0, 0); }
  // The same for a write of this key. A watcher of notes alone, the relay, must not slow down other writes.
  bool isWatched(std::string_view key) const {
    return __builtin_expect(watchingWorkers() != 0, 0) && (areWatched() || reserved::isNote(key));
  }
  void note(uint8_t kind, std::string_view key);
  // Notes a change whose keys cannot be named: all readers are told that they lost events.
  void lose();
  // Workers to be woken, a bit for each worker index: they have watchers, and have not been woken for events since they
  // last read. If nobody wakes them, they find the events at their next read.
  uint32_t takeSleepers();

  // Begins or ends this worker's reading of events.
  void watch(bool isWatching);
  // While it reads: whether it needs only the events of notes.
  void narrow(bool isOfNotes);
  // A worker's bits in Header::watchingWorkers. The upper one is for notes, and the lower one for all other keys.
  static uint32_t bitsOf(uint32_t workerIndex) { return (1u | 1u << WORKERS) * (1u << workerIndex >> 1); }
  // Whether a worker has noted something since the last read().
  bool areWaiting() const { return (view_.header->toldWorkers.load() & bit()) != 0; }
  // Appends what was noted since the last time. False: some events were lost.
  bool read(std::string* events);

 private:
  static constexpr uint32_t WORKERS = WORKER_INDEXES_MAX - 1;  // worker index 0 is the primary process
  static constexpr uint32_t ALL_WORKERS = (1u << WORKERS) - 1;
  static_assert(2 * WORKERS <= 32, "each worker has two bits");

  uint32_t watchingWorkers() const { return view_.header->watchingWorkers.load(std::memory_order_relaxed); }
  uint32_t bit() const { return 1u << workerIndex_; }
  void advance(EventRing* ring, uint64_t to);
  bool readRing(const EventRing& ring, uint64_t* at, std::string* events) const;

  View& view_;
  const uint32_t workerIndex_;
  uint32_t sleepers_ = 0;
  std::array<uint64_t, WORKER_INDEXES_MAX> read_ = {};  // this reader's position in each ring
};

}  // namespace henge
