// One process's view of a store's memory: pointers to the layout's parts, and conversions between offsets, regions and
// addresses. It owns nothing and decides nothing.
#pragma once

#include <algorithm>
#include <cstring>

#include "ghosts.h"
#include "hash.h"
#include "layout.h"
#include "learner.h"
#include "provisional.h"
#include "version_ghosts.h"

namespace henge {

class SideMemory;
struct View;

// See forgotten_keys.h.
void noteForgotten(const View& view, uint64_t hash, uint16_t slot, const Version& version);

struct View : Shape {
  char* base = nullptr;
  Header* header = nullptr;
  WorkerInfo* workers = nullptr;
  Counters* counters = nullptr;
  Learner* learner = nullptr;
  Slot* slots = nullptr;
  Segment* segments = nullptr;
  char* ghosts = nullptr;
  char* versionGhosts = nullptr;
  char* replicaSets = nullptr;
  Peer* peers = nullptr;
  Ring* rings = nullptr;
  EventRing* eventRings = nullptr;
  std::atomic<uint64_t>* regionStates = nullptr;
  uint32_t* regionDead = nullptr;     // bytes of dead records in each region, about: written without a lock
  RegionMeta* regionMetas = nullptr;
  char* regions = nullptr;
  const SideMemory* side = nullptr;

  // Computed from the shape.
  uint32_t segmentShift = 4;          // slot >> segmentShift is the segment
  uint32_t slotMask = 0;
  uint32_t bucketsPerPage = 0;
  uint32_t pageShift = 0;             // bucket >> pageShift is the page
  uint32_t regionShift = 0;

  // The largest values that clients may write (ValueLimits). Buffers must have room for valueBytesMax.
  uint32_t valueBytesUsual = 0;
  uint32_t redisValueBytesMax() const {
    return std::clamp(header->valueLimits.redis.load(std::memory_order_relaxed), valueBytesUsual, valueBytesMax);
  }

  // Lays the parts out over `memory`; returns the bytes before the first region. With base null it only measures.
  static uint64_t lay(char* memory, const Constants& constants, View* view);

  // Good for as many replicas as the set has. Copies are made by replicaSetCopy(), since the next replica set follows
  // at once.
  ReplicaSet& replicaSet(uint32_t slot) const {
    return *reinterpret_cast<ReplicaSet*>(replicaSets + ReplicaSet::bytesFor(replicasPerSet) * slot);
  }
  ReplicaSet replicaSetCopy(uint32_t slot) const {
    ReplicaSet copy = {};
    memcpy(&copy, &replicaSet(slot), ReplicaSet::bytesFor(replicasPerSet));
    return copy;
  }
  // 0: the table of peers had no room for it.
  uint16_t nodeOf(const Replica& replica) const {
    if (replica.peer == THIS_NODE) return nodeNumber;
    return replica.peer < PEERS_MAX ? static_cast<uint16_t>(peers[replica.peer].node.load(std::memory_order_acquire))
                                    : 0;
  }
  int rankOfNode(const ReplicaSet& replicaSet, uint16_t node) const {
    for (uint32_t i = 0; i < replicaSet.length && i < REPLICAS_MAX && node != 0; i++) {
      if (nodeOf(replicaSet.replicas[i]) == node) return static_cast<int>(i);
    }
    return -1;
  }
  void storeReplicaSet(uint32_t slot, const ReplicaSet& changed) const {
    memcpy(&replicaSet(slot), &changed, ReplicaSet::bytesFor(replicasPerSet));
  }

  uint32_t granule() const { return 1u << granuleShift; }
  uint32_t rounded(uint32_t length) const { return (length + granule() - 1) & ~(granule() - 1); }

  uint64_t regionArea() const { return static_cast<uint64_t>(regionCount) << regionShift; }
  bool inRegions(uint32_t offset) const {
    return offset != 0 && (static_cast<uint64_t>(offset) << granuleShift) < regionArea();
  }
  char* at(uint32_t offset) const { return regions + (static_cast<uint64_t>(offset) << granuleShift); }
  uint32_t offsetOf(const char* address) const {
    return static_cast<uint32_t>(static_cast<uint64_t>(address - regions) >> granuleShift);
  }
  uint32_t regionOf(uint32_t offset) const {
    return static_cast<uint32_t>((static_cast<uint64_t>(offset) << granuleShift) >> regionShift);
  }
  char* region(uint32_t index) const { return regions + (static_cast<uint64_t>(index) << regionShift); }

  void noteDead(uint32_t offset, uint32_t recordBytes) const {
    uint32_t* dead = &regionDead[regionOf(offset)];
    __atomic_store_n(dead, __atomic_load_n(dead, __ATOMIC_RELAXED) + recordBytes, __ATOMIC_RELAXED);
  }

  uint32_t segmentOf(uint16_t slot) const { return static_cast<uint32_t>(slot & slotMask) >> segmentShift; }
  void prefetchSegment(uint16_t slot) const {
    const Segment* segment = &segments[segmentOf(slot)];
    __builtin_prefetch(segment);
    __builtin_prefetch(&segment->directories);  // its second line
    __builtin_prefetch(&slots[slot]);
  }
  uint32_t slotCount() const { return geometry.segments * geometry.slotsPerSegment; }
  uint16_t localSlot(uint16_t slot) const { return static_cast<uint16_t>(slot & slotMask); }
  uint32_t segmentIndex(const Segment* segment) const { return static_cast<uint32_t>(segment - segments); }
  GhostTable ghostsOf(uint32_t segment) const {
    return GhostTable(ghosts + GhostTable::bytesFor(ghostBuckets) * segment, ghostBuckets);
  }
  // The segment's version ghosts. Before the first one this is an empty table, which touches no memory.
  VersionGhosts versionGhostsOf(uint32_t segment) const {
    const uint32_t sets = segments[segment].hasVersionGhosts != 0 ? versionGhostSets : 0;
    return VersionGhosts(versionGhosts + VersionGhosts::bytesFor(versionGhostSets) * segment, sets);
  }
  // Remembers the version of an item that is about to be removed. What that displaces raises its slot's floor.
  void rememberVersion(uint64_t hash, uint16_t slot, const Version& version) const {
    // Its ghost would keep no real version out, and might displace one that does.
    if (isBaseless(version)) return forgetVersion(hash, slot, version);
    const uint32_t segment = segmentOf(slot);
    segments[segment].hasVersionGhosts = 1;
    VersionGhosts::Ghost displaced;
    if (versionGhostsOf(segment).put(hash, version, slot, &displaced))
      forgetVersion(displaced.hash, displaced.slot, displaced.version());
  }
  void forgetVersion(uint64_t hash, uint16_t slot, const Version& version) const {
    if ((slots[slot].flags & SlotFlag::POSSIBLE_LOSS) != 0) noteForgotten(*this, hash, slot, version);
    slots[slot].raiseFloor(version);
  }
  Version asWritten(const Version& version) const {
    return isBaseless(version) ? henge::asWritten(version, header->epoch.load(std::memory_order_relaxed)) : version;
  }

  PeerSlots* peerSlotsOf(uint32_t segment, uint32_t peer) const {
    return reinterpret_cast<PeerSlots*>(at(peers[peer].slots.load(std::memory_order_relaxed))) + segment;
  }

  // Whether the cluster keeps one copy (rf 1), and no other node has the slot or is to get it.
  bool isOnlyCopy(uint16_t slot) const {
    return header->rf.load(std::memory_order_relaxed) == 1 && replicaSet(slot).length <= 1;
  }

  uint64_t hash(std::string_view key) const { return hashOf(seed, key.data(), key.size()); }

  // The largest payload a record or fragment holds: a quarter of a region. What is cut dies in pieces: their bytes lie
  // dead in other regions until those are evicted too.
  uint32_t payloadBytesMax() const { return std::min(geometry.regionBytes / 4 - 64, PAYLOAD_BYTES_MAX); }
  // Less than this is not cut off a value to fill up the end of a region.
  uint32_t pieceBytesMin() const { return std::max(payloadBytesMax() / 128, 64u); }
};

uint64_t monotonicNs();
inline uint64_t monotonicMs() { return monotonicNs() / 1'000'000; }
uint64_t wallMs();

// The simulator sets the next two clocks by hand.
// The monotonic clock, for leases and heartbeats.
uint64_t steadyMs(const View& view);
// The machine's clock, which may be wrong, and may jump.
uint64_t wallMs(const View& view);

// The store's clock, for versions and expiry. It starts at the machine's clock, never goes back, and follows it slowly.
uint64_t nowMs(const View& view);
uint64_t steadyMicroseconds(const View& view);

}  // namespace henge
