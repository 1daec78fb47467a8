// One worker's access to the store. Each worker has a place, two logs, an evictor and links of its own, and shares only
// the segment locks with the others. Workers run in one process each, or all in one (tests, the simulator).
//
// A write takes these steps: secure room, lock the segment, check the slot's state and the request's condition, stamp
// the version, note the write for the replicas, append the record to the log, publish it, unlock. No step between
// locking and unlocking waits.
//
//   worker.cc        chunks, batches, reads            worker_apply.cc    items that other nodes send
//   worker_write.cc  clients' writes                   worker_lease.cc    fill leases
//   worker_walk.cc   walks: scan, clear, expiry        worker_collect.cc  walks that feed other nodes
//   worker_room.cc   records and the room for them     copies.h           slots, links, and what replicas have
//   worker_whole_slots.cc  digests, drops, floors
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "copies.h"
#include "events.h"
#include "evictor.h"
#include "memory.h"

namespace henge {

constexpr uint64_t TOMBSTONE_LIFE_MS = 3'600'000;
constexpr uint64_t LEASE_LIFE_MS = 10'000;  // least life of a tombstone whose version is a fill lease's token
constexpr uint64_t LEASE_HELD_MS = 2'048;   // how long callers wait for a loader that is silent

// Sums of one hash for each key and version, so the order does not matter. A floor divides them.
struct Digest {
  uint64_t sum = 0;      // items, tombstones and version ghosts above the floor,
  uint32_t items = 0;    // and their number
  uint64_t liveSum = 0;  // live items that are not above it
  uint64_t next = 0;     // the cursor of the next step; 0: the slot is done
};

struct Forgotten {
  Version floor;
  bool hasEvicted = false;  // in the slot's segment
};

// Keys that a step of a scan has found, each as a u16 length and its bytes.
struct KeyList {
  char* at;
  size_t bytesMax;
  uint32_t keysWanted;
  uint64_t valueBytesWanted = UINT64_MAX;
  size_t bytes = 0;
  uint32_t keys = 0;
  uint64_t valueBytes = 0;

  bool isEnough() const { return keys >= keysWanted || valueBytes >= valueBytesWanted; }
  // False: the list has no room for the key.
  bool add(std::string_view key, uint32_t itsValueBytes) {
    const auto length = static_cast<uint16_t>(key.size());
    if (bytes + sizeof length + length > bytesMax) return false;
    memcpy(at + bytes, &length, sizeof length);
    memcpy(at + bytes + sizeof length, key.data(), length);
    bytes += sizeof length + length;
    keys++;
    valueBytes += itsValueBytes;
    return true;
  }
};

// The result of a step of a clear. The step ends before the first key that cannot be deleted now; `status` says why.
struct Cleared {
  uint32_t deleted = 0;
  protocol::Status status = protocol::Status::OK;
};

class Worker {
 public:
  static std::unique_ptr<Worker> open(Memory& memory, Failure* failure);
  ~Worker();
  Worker(const Worker&) = delete;
  Worker& operator=(const Worker&) = delete;
  uint32_t id() const { return place_; }
  // The destructor then leaves the place as a killed process would, and reaps it. For the simulator.
  void abandon() { isAbandoned_ = true; }

  // Reads the clock. Called once for each chunk of requests.
  void beginChunk();
  // Computes slot and hash of up to 16 operations, and prefetches the memory they will touch.
  void prepare(Operation* operations, size_t count);
  // Runs one prepared operation. `out` has room for the largest value, and receives that of a GET.
  Answer execute(const Operation& operation, char* out);
  // The last execute()'s write, to be sent on its links. No links: there is nothing to send.
  const Written& written() const { return written_; }

  // The uses that replicas have yet to hear of. The caller sends and clears them.
  std::vector<Use>& uses() { return uses_; }

  // Adds keys with this prefix to the list until it has enough. Returns the next cursor, 0 at the end.
  uint64_t scan(uint64_t cursor, std::string_view prefix, KeyList* list);
  // Deletes keys with this prefix that were written before the clear's first step. `sent` is called for every write
  // that goes to replicas.
  Cleared clear(uint64_t cursor, std::string_view prefix, uint64_t* horizon, uint64_t* next,
                const std::function<void(const Written&)>& sent);
  // Collects items as records for another node, together with tombstones, ghosts and floors, from `cursor` on (0 to
  // begin). An item that is present throughout the walk is returned at least once.
  Collected collect(const Extract& wanted, uint64_t cursor);
  // The number of items and tombstones that a segment has of the slots in `mask` (bit i: its i-th slot).
  uint32_t recordsIn(uint32_t segment, uint32_t mask);
  // One step of summing a slot, from `cursor` on (0 to begin). The steps' sums add up.
  Digest digestStep(uint16_t slot, uint64_t cursor, uint32_t floorEpoch, uint64_t floorMs);
  // All steps at once, without a floor. For tests: requests would wait as long as the slot is large.
  Digest digest(uint16_t slot);
  Forgotten forgotten(uint16_t slot);
  // One step of removing all items of slots of which this node has no copy. Leaves no tombstones, since other nodes
  // keep the items. `cursor` is 0 to begin. Returns the next cursor, 0 at the end.
  uint64_t drop(std::string_view slots, uint64_t cursor);

  // --- items from other nodes ---
  // Applies a write of the slot's leader (REPLICATE). With `base` the write changes only the expiry, of exactly that
  // version. Sender 0 is trusted without a check.
  Applied apply(const Item& item, uint16_t sender, uint32_t epoch, const Version* base);
  // Takes an item from a walk (ITEMS), or a newer one that a quorum read found. The sender is the slot's leader, or any
  // node while this one leads. Only an item in use may evict others.
  Applied merge(const Item& item, uint16_t sender, uint32_t epoch);
  // One step of merge() for a floor, from *cursor on (0 to begin). No result: more steps are needed.
  std::optional<Applied> mergeFloor(const Item& floor, const Arrival& arrival, uint64_t* cursor);
  // The slot's leader says that clients used an item. True: this node lacks it, and it would be worth its room.
  bool noteUse(const Use& use);
  // Compares with the version that another node has. OK: this node has the same one. VERSION_MISMATCH: it has an older
  // one. EXISTS: it has a newer one, and *newer is the item's record.
  protocol::Status query(const Operation& key, const Version& theirs, uint16_t sender, uint32_t epoch,
                         std::string* newer);
  // Describes the key's item or tombstone as a write to one replica that lacks it, and notes it as in flight on that
  // link. False: there is neither, or the link has no room.
  bool describe(const KeyPlace& place, int link, Written* out);

  Copies& copies() { return copies_; }
  const Copies& copies() const { return copies_; }

  // Background work of about a millisecond: expiry, eviction ahead of need, the clock.
  void tick();
  uint64_t clockMs() const { return nowMs(view_); }
  Counters& counters() { return view_.counters[place_]; }
  Events& events() { return events_; }
  View& view() { return view_; }

 private:
  Worker(Memory& memory, uint32_t place);

  struct Chain {
    uint32_t first = 0;
    uint32_t inlineBytes = 0;
  };

  Answer get(const Operation& operation, char* out);
  Answer set(const Operation& operation);
  Answer remove(const Operation& operation);
  Answer touch(const Operation& operation);
  Answer increment(const Operation& operation);
  Answer append(const Operation& operation);
  Answer appendOnce(const Operation& operation, uint32_t* regionsWanted);
  Answer leaseMissing(const Operation& operation, const Answer& miss, char* out);
  bool leaseDeleted(const Operation& operation, Answer* met);
  void lease(const Operation& operation, const Entry& entry, Answer* met);
  void setLease(const Operation& operation, const Entry& entry, uint16_t lease);
  uint16_t leaseNow() const;
  Entry findToken(const Operation& operation) const;
  bool isToken(const Operation& operation) const;

  // Secures room, locks the segment, finds the key's record, lets `decide` fill the draft, and stores it.
  // `decide(record or null, &draft, &answer)` returns false when nothing is to be written.
  template <typename Decide>
  Answer write(const Operation& operation, uint32_t bytesGuess, bool sharesFragments, Decide decide);
  bool mayRead(const Operation& operation, Answer* answer) const;
  bool mayReadOther(const Operation& operation, Answer* answer) const;
  bool mayWrite(const Operation& operation, Answer* answer) const;
  bool refuse(Answer* answer, protocol::Status status) const;
  void noteCopies(const Operation& operation, const Draft& draft, const Version& base);
  Entry findLiving(Index* index, const Operation& operation);
  Version versionOfGone(const Index& index, const Operation& operation) const;
  uint64_t latestStamp() const;
  Version stamp(Segment* segment, uint16_t slot, uint64_t hash, const Version& before);
  void countUse(const Operation& operation, const Record& record);
  Heat heatOfNew(uint32_t segment, uint64_t hash);

  Log* logFor(const Draft& draft);
  void store(Log* log, Index* index, const Entry& entry, const KeyPlace& place, const Draft& draft,
             bool sharesFragments);
  void countWritten(const Record& record, uint32_t bytes);
  bool overwrite(const Entry& entry, uint32_t staged, bool sharesFragments);
  void expire(Index* index, const Entry& entry, const KeyPlace& place);
  void noteEvent(uint8_t kind, const Record& record);
  bool makeRoom(uint32_t bytes, bool mayEvict = true);
  bool makeFree(uint32_t regions, bool mayEvict = true);
  uint32_t regionsFor(size_t payloadBytes) const;
  uint32_t inlineBytesOf(std::string_view key, std::string_view value) const;
  bool stage(const KeyPlace& place, std::string_view key, std::string_view value, bool mayEvict, Chain* chain);
  bool stageSecured(const KeyPlace& place, std::string_view key, std::string_view value, Chain* chain);
  void endStaging(const Chain& chain, bool isPublished);
  void unstage(const Chain& chain);
  bool isLarge(size_t keyBytes, size_t valueBytes) const { return keyBytes + valueBytes > view_.payloadBytesMax(); }
  void fillTombstone(Draft* draft, const KeyPlace& place, uint64_t expiresAt);
  void fill(Draft* draft, std::string_view key, std::string_view value, const Chain& chain);
  void pace();

  // Items from other nodes (worker_apply.cc).
  bool isStorable(const Item& item) const;
  Applied accept(Item item, const Arrival& arrival);
  Draft draftOf(const Item& item, const KeyPlace& place, const Entry& entry, const Chain& chain);
  Applied acceptRecord(const Item& item, const KeyPlace& place, const Arrival& arrival);
  Applied acceptGhost(const Item& item, const KeyPlace& place, const Arrival& arrival);
  Applied acceptFloor(const Item& item, const Arrival& arrival);
  Applied judge(const Entry& entry, const KeyPlace& place, const Version& version, bool isLeaders) const;
  void noteArrival(const Item& item, const Entry& entry, uint16_t slot);
  void forgetOlder(Index* index, const Entry& entry, const KeyPlace& place, const Version& version);
  void readItem(const Record& record, const KeyPlace& place, Item* item);

  template <typename Visit>
  uint64_t visitHomes(uint32_t segment, uint64_t from, uint32_t homes, uint32_t mask, Visit visit);
  template <typename Visit>
  uint64_t visitSome(uint32_t segment, uint32_t mask, uint64_t from, int64_t* leftNs, Visit visit);
  template <typename Visit>
  uint64_t step(uint64_t cursor, Visit visit);
  bool hasItems(uint32_t segment);
  uint64_t collectGone(const Extract& wanted, uint64_t from, Collected* out);
  uint64_t collectItems(const Extract& wanted, uint64_t from, Collected* out);
  uint64_t dropInSegment(std::string_view slots, uint32_t segment, uint64_t from, int64_t* leftNs);
  void sweep();

  Memory& memory_;
  View& view_;
  uint32_t place_;
  Locker locker_;
  Log new_;
  Log kept_;
  Evictor evictor_;
  Events events_;
  Copies copies_;
  uint64_t nowMs_ = 0;
  uint64_t random_;
  uint64_t bytesAdded_ = 0;
  std::vector<Use> uses_;
  uint32_t sweepSegment_ = 0;
  uint64_t sweepCursor_ = 0;
  bool isAbandoned_ = false;
  Written written_;
  int64_t writtenNumber_ = 0;        // the last INCREMENT's result: `written_` points to it
  std::string whole_;                // key and value of a large item, joined for a walk
  std::unique_ptr<char[]> scratch_;  // room for a key and a value: append joins old and new here
};

}  // namespace henge
