#include "format.h"

#include <fcntl.h>
#include <sys/random.h>
#include <unistd.h>

#include <algorithm>
#include <type_traits>

#include "pool.h"
#include "version_ghosts.h"

namespace henge {

namespace {

constexpr uint64_t MIB = 1024 * 1024;
constexpr uint64_t GIB = 1024 * MIB;
constexpr uint64_t BYTES_MAX = 64 * GIB;
constexpr uint64_t RINGS_MIN = 24;
constexpr uint64_t RINGS_MAX = (WORKER_INDEXES_MAX - 1) * LINKS_MAX;
constexpr uint32_t EVENT_RING_BYTES_MIN = 512;
constexpr uint32_t EVENT_RING_BYTES_MAX = 256 * 1024;
constexpr uint32_t REGIONS_MIN = 16;       // fewer leave eviction nothing to choose from
// Large regions waste less at their ends and cut fewer values into fragments, whose remains lie dead when one of them
// is evicted; many regions leave eviction more to choose from. On traces with values of 8 KiB, 512 to 1,024 regions
// missed 7 to 10 % less than 2,048 to 4,096 (npm run bench -- hits).
constexpr uint64_t REGIONS_ENOUGH = 512;
// One eviction ghost for so many bytes: 0.4 % of the memory. Twice as many found no more misses to learn from, even
// with values of 500 bytes.
constexpr uint64_t BYTES_PER_GHOST = 1024;
constexpr uint64_t PAGES_ENOUGH = 256 * 1024;
constexpr uint64_t VERSION_GHOST_SHARE = 256;
constexpr uint64_t RING_SHARE = 8;

uint64_t aligned(uint64_t value, uint64_t to) { return (value + to - 1) & ~(to - 1); }

bool isPowerOfTwo(uint32_t value) { return value != 0 && (value & (value - 1)) == 0; }

uint32_t log2Of(uint32_t value) { return static_cast<uint32_t>(__builtin_ctz(value)); }

// A segment has one page at least, whether or not it has items, and its index grows by whole pages. So a memory could
// be cut into a quarter of a million of them. With smaller ones, small items would need directories of pages.
uint32_t choosePageBytes(uint64_t bytes) {
  uint32_t pageBytes = 128;
  while (pageBytes < 4096 && pageBytes * PAGES_ENOUGH < bytes) pageBytes *= 2;
  return pageBytes;
}

Geometry chooseGeometry(const MemoryOptions& options) {
  Geometry geometry = options.geometry;
  if (geometry.segments == 0) geometry.segments = 1024;
  if (geometry.slotsPerSegment == 0) geometry.slotsPerSegment = 16;
  if (geometry.regionBytes == 0) {
    geometry.regionBytes = 64 * 1024;
    while (geometry.regionBytes < MIB && geometry.regionBytes * REGIONS_ENOUGH * 2 <= options.bytes)
      geometry.regionBytes *= 2;
  }
  if (geometry.pageBytes == 0) geometry.pageBytes = choosePageBytes(options.bytes);
  return geometry;
}

// A ring holds what a link carries in a few milliseconds, and every worker needs one for every peer. A ring's entries
// take memory from its first use on, and all rings together at most an eighth of the arena. The number of rings limits
// the size of the cluster (src/cluster/control/capacity.ts).
void chooseRings(const MemoryOptions& options, Constants* constants) {
  const uint32_t ofSmall = options.bytes < 4 * MIB ? 128 : 512;
  constants->ringEntries = options.bytes < 64 * MIB ? ofSmall : options.bytes < 256 * MIB ? 1024 : 8192;
  const uint64_t share = options.bytes / RING_SHARE / (constants->ringEntries * sizeof(uint64_t));
  constants->ringCount = static_cast<uint32_t>(share < RINGS_MIN ? RINGS_MIN : share > RINGS_MAX ? RINGS_MAX : share);
}

uint64_t randomSeed() {
  uint64_t seed = 0;
  if (getrandom(&seed, sizeof seed, 0) != static_cast<ssize_t>(sizeof seed))
    seed = wallMs() ^ static_cast<uint64_t>(getpid()) << 40;
  return seed;
}

// A ring holds what a busy worker notes in some milliseconds, in which a watcher's worker may have to wait for a
// processor. All rings together are at most half a hundredth of the memory; untouched until somebody watches.
uint32_t chooseEventRing(const MemoryOptions& options) {
  uint32_t bytes = EVENT_RING_BYTES_MIN;
  while (bytes < EVENT_RING_BYTES_MAX && bytes * uint64_t{2} * 4096 <= options.bytes) bytes *= 2;
  return bytes;
}

// The regions that fit behind the tables.
uint32_t countRegions(const Constants& constants) {
  const uint64_t tables = View::lay(nullptr, constants, nullptr) + 4096;
  const uint64_t perRegion = constants.geometry.regionBytes + sizeof(uint64_t) + sizeof(uint32_t) + sizeof(RegionMeta);
  return tables < constants.bytes ? static_cast<uint32_t>((constants.bytes - tables) / perRegion) : 0;
}

}  // namespace

bool fail(Failure* failure, const char* code, const std::string& message) {
  failure->code = code;
  failure->message = message;
  return false;
}

std::string bootId() {
  char text[40] = {};
  const int fd = open("/proc/sys/kernel/random/boot_id", O_RDONLY | O_CLOEXEC);
  if (fd < 0) return "";
  const ssize_t length = read(fd, text, 36);
  close(fd);
  return std::string(text, length > 0 ? static_cast<size_t>(length) : 0);
}

bool makeConstants(const MemoryOptions& options, Constants* constants, Failure* failure) {
  const Geometry geometry = chooseGeometry(options);
  if (!isPowerOfTwo(geometry.segments) || !isPowerOfTwo(geometry.slotsPerSegment) ||
      !isPowerOfTwo(geometry.regionBytes) || !isPowerOfTwo(geometry.pageBytes) || geometry.slotsPerSegment > 16 ||
      geometry.pageBytes < 64 || geometry.pageBytes > geometry.regionBytes / 2 || geometry.regionBytes < 1024 ||
      CACHE_LINE + geometry.segments * sizeof(PeerSlots) > geometry.regionBytes ||
      static_cast<uint64_t>(geometry.segments) * geometry.slotsPerSegment > protocol::SLOTS) {
    return fail(failure, "NO_MEMORY", "The geometry asked for is not one that a store can have.");
  }
  if (options.bytes > BYTES_MAX) return fail(failure, "NO_MEMORY", "A node holds at most 64 GiB; start more nodes.");
  if (options.nodeName.size() >= sizeof constants->nodeName)
    return fail(failure, "WRONG_NODE", "A node's name has at most 127 bytes.");
  if (static_cast<uint64_t>(options.valueBytesMax) + 1024 > options.bytes / 16) {
    return fail(failure, "VALUE_TOO_LARGE",
                  "A value of " + std::to_string(options.valueBytesMax) +
                      " bytes can never fit: at most a sixteenth of the memory (" + std::to_string(options.bytes) +
                      " bytes) may be one value. Give more memory or a smaller largest value.");
  }
  *constants = {};
  constants->bytes = options.bytes;
  constants->geometry = geometry;
  constants->granuleShift = options.bytes <= 16 * GIB ? 2 : options.bytes <= 32 * GIB ? 3 : 4;
  constants->valueBytesMax = options.valueBytesMax;
  constants->manualClock = options.manualClock;
  constants->nodeNumber = options.nodeNumber;
  constants->replicasPerSet = REPLICAS_PER_COPY * options.copies;
  const uint64_t perDirectory = uint64_t{DIRECTORY_PAGES} * geometry.pageBytes;
  // A quarter of the memory is more index than even the smallest items need, and one segment must be able to hold all.
  constants->directoriesMax = static_cast<uint32_t>(options.bytes / 4 / perDirectory) + 1;
  constants->ghostBuckets = static_cast<uint32_t>(options.bytes / BYTES_PER_GHOST / geometry.segments);
  constants->versionGhostSets = VersionGhosts::setsFor(options.bytes / VERSION_GHOST_SHARE / geometry.segments);
  chooseRings(options, constants);
  constants->eventRingBytes = chooseEventRing(options);
  uint64_t state = options.seed != 0 ? options.seed : randomSeed();
  constants->incarnation = splitmix(&state);
  // Tombstones and ghosts travel as hashes, so all nodes of a cluster must hash alike.
  uint64_t shared = options.hashSeed;
  constants->seed.first = splitmix(&shared);
  constants->seed.second = splitmix(&shared);
  memcpy(constants->nodeName, options.nodeName.data(), options.nodeName.size());

  constants->regionCount = countRegions(*constants);
  const uint64_t pagesAtStart = static_cast<uint64_t>(geometry.segments) * geometry.pageBytes / geometry.regionBytes;
  if (constants->regionCount < REGIONS_MIN + pagesAtStart) {
    return fail(
        failure, "NO_MEMORY",
        "An arena of " + std::to_string(options.bytes) + " bytes has no room for items; give it more memory.");
  }
  return true;
}

bool sameShape(const MemoryOptions& options, const Constants& constants) {
  Constants wanted;
  Failure ignored;
  if (!makeConstants(options, &wanted, &ignored)) return false;
  // An arena keeps the rings that it was made with, which are fewer in layout 17.
  wanted.ringCount = constants.ringCount;
  // It keeps its replica sets too, if they are long enough. Older releases made them for one replication factor.
  const uint32_t replicasMin = REPLICAS_PER_COPY * std::min(options.copies, options.copiesMin);
  if (constants.replicasPerSet >= replicasMin && constants.replicasPerSet <= REPLICAS_MAX)
    wanted.replicasPerSet = constants.replicasPerSet;
  wanted.regionCount = 0;  // as in makeConstants(): the regions' own tables are counted with the regions
  wanted.regionCount = countRegions(wanted);
  return wanted.bytes == constants.bytes &&
         memcmp(&wanted.geometry, &constants.geometry, sizeof wanted.geometry) == 0 &&
         wanted.valueBytesMax >= constants.valueBytesMax &&
         wanted.nodeNumber == constants.nodeNumber && wanted.replicasPerSet == constants.replicasPerSet &&
         wanted.seed.first == constants.seed.first &&
         wanted.regionCount == constants.regionCount;
}

const Constants* findConstants(const char* base, uint64_t bytes) {
  const Constants& found = reinterpret_cast<const Header*>(base)->constants;
  const bool isOne = bytes >= sizeof(Header) && found.magic == ARENA_MAGIC && found.bytes == bytes &&
                     found.layoutVersion >= LAYOUT_VERSION_MIN && found.layoutVersion <= LAYOUT_VERSION;
  return isOne ? &found : nullptr;
}

bool isAllZero(const char* base, uint64_t bytes) {
  return std::all_of(base, base + std::min<uint64_t>(bytes, sizeof(Header)), [](char byte) { return byte == 0; });
}

uint64_t View::lay(char* memory, const Constants& constants, View* view) {
  const Geometry& geometry = constants.geometry;
  View measured;
  if (memory == nullptr) view = &measured;
  uint64_t at = sizeof(Header);
  const auto take = [&](auto** part, uint64_t bytes, uint64_t alignment = CACHE_LINE) {
    at = aligned(at, alignment);
    *part = memory == nullptr ? nullptr : reinterpret_cast<std::remove_reference_t<decltype(*part)>>(memory + at);
    at += bytes;
  };
  const uint64_t segments = geometry.segments;
  const uint64_t slotCount = segments * geometry.slotsPerSegment;
  take(&view->workers, sizeof(WorkerInfo) * WORKER_INDEXES_MAX);
  take(&view->counters, sizeof(Counters) * WORKER_INDEXES_MAX);
  take(&view->learner, sizeof(Learner));
  take(&view->slots, sizeof(Slot) * slotCount);
  take(&view->segments, sizeof(Segment) * segments);
  take(&view->ghosts, GhostTable::bytesFor(constants.ghostBuckets) * segments);
  take(&view->versionGhosts, VersionGhosts::bytesFor(constants.versionGhostSets) * segments);
  take(&view->replicaSets, ReplicaSet::bytesFor(constants.replicasPerSet) * slotCount);
  take(&view->peers, sizeof(Peer) * PEERS_MAX);
  take(&view->rings, sizeof(Ring) * constants.ringCount);
  take(&view->eventRings, sizeof(EventRing) * WORKER_INDEXES_MAX);
  take(&view->regionStates, sizeof(uint64_t) * constants.regionCount);
  take(&view->regionDead, sizeof(uint32_t) * constants.regionCount);
  take(&view->regionMetas, sizeof(RegionMeta) * constants.regionCount);
  take(&view->regions, 0, 4096);
  if (memory == nullptr) return at;

  view->base = memory;
  view->header = reinterpret_cast<Header*>(memory);
  static_cast<Shape&>(*view) = constants;
  view->valueBytesUsual = view->valueBytesMax;
  view->segmentShift = log2Of(geometry.slotsPerSegment);
  view->slotMask = static_cast<uint32_t>(slotCount) - 1;
  view->bucketsPerPage = geometry.pageBytes / static_cast<uint32_t>(sizeof(Bucket));
  view->pageShift = log2Of(view->bucketsPerPage);
  view->regionShift = log2Of(geometry.regionBytes);
  return at;
}

}  // namespace henge
