// The new arena gets items, tombstones, ghosts and floors, but no slot states. So the node takes over the slots that it
// leads, and its other copies are joining (docs/internals/replication.md, rule 11). It keeps the old incarnation only
// if it has everything that the old arena had: otherwise leaders must send it whole slots.
#include "migrate.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <unistd.h>

#include <cerrno>
#include <climits>
#include <cstdio>

#include "../replication/intake.h"
#include "../store/format.h"
#include "source.h"

namespace henge {

namespace {

constexpr uint32_t FIRST_LAYOUT = 4;
constexpr uint64_t LOCK_WAIT_MS = 3000;
constexpr uint64_t DAY_MS = 86'400'000;
constexpr uint32_t ITEMS_PER_SLICE = 64;
constexpr uint32_t WIDEN_FREE_PART = 8;  // an arena with less than an eighth free counts as full

// A file, mapped for reading. `base` is null if it is missing, or too short to be an arena.
struct MappedFile {
  explicit MappedFile(const std::string& name) : fd(open(name.c_str(), O_RDWR | O_CLOEXEC)), path(presentPath()) {
    const off_t size = fd < 0 ? 0 : lseek(fd, 0, SEEK_END);
    if (size < static_cast<off_t>(sizeof(Header))) return;
    bytes = static_cast<uint64_t>(size);
    void* mapped = mmap(nullptr, bytes, PROT_READ, MAP_SHARED, fd, 0);
    if (mapped != MAP_FAILED) base = static_cast<char*>(mapped);
  }
  ~MappedFile() {
    if (base != nullptr) munmap(base, bytes);
    if (fd >= 0) close(fd);
  }
  MappedFile(const MappedFile&) = delete;
  MappedFile& operator=(const MappedFile&) = delete;

  // Linux adds " (deleted)" once another file has taken the name.
  std::string presentPath() const {
    char text[PATH_MAX];
    const ssize_t length = readlink(("/proc/self/fd/" + std::to_string(fd)).c_str(), text, sizeof text);
    return std::string(text, length > 0 ? static_cast<size_t>(length) : 0);
  }

  // False: another process uses the file, or has replaced it meanwhile.
  bool lock() const {
    const uint64_t deadlineMs = monotonicMs() + LOCK_WAIT_MS;
    while (flock(fd, LOCK_EX | LOCK_NB) != 0) {
      if (monotonicMs() >= deadlineMs) return false;
      usleep(20'000);
    }
    return presentPath() == path && lseek(fd, 0, SEEK_END) == static_cast<off_t>(bytes);
  }

  // In every layout the number follows the magic word, whose own place differs. 0: the file is no arena.
  uint32_t layout() const {
    for (size_t at = 0; base != nullptr && at < 512; at += sizeof ARENA_MAGIC) {
      if (load<uint64_t>(base + at) == ARENA_MAGIC) return load<uint32_t>(base + at + sizeof ARENA_MAGIC);
    }
    return 0;
  }

  int fd;
  std::string path;  // without symbolic links
  char* base = nullptr;
  uint64_t bytes = 0;
};

bool refuseLayout(const std::string& file, uint32_t layout, Failure* failure) {
  const char* origin = layout > LAYOUT_VERSION ? "a newer version of Henge" : "no release of Henge";
  return fail(failure, "NOT_AN_ARENA",
              file + " has arena layout " + std::to_string(layout) + ", which " + origin + " writes. This version " +
                  "reads layouts " + std::to_string(FIRST_LAYOUT) + " and " + std::to_string(LAYOUT_VERSION_MIN) +
                  " to " + std::to_string(LAYOUT_VERSION) + ". The file is unchanged: start the version that wrote " +
                  "it, or remove it to start empty.");
}

bool isOfCluster(const Source& source, const MemoryOptions& options, const Constants& wanted) {
  return source.nodeNumber == wanted.nodeNumber && source.seed.first == wanted.seed.first &&
         source.epoch <= options.epochMax && source.geometry.segments == wanted.geometry.segments &&
         source.geometry.slotsPerSegment == wanted.geometry.slotsPerSegment;
}

// Repairs what killed processes left half done, by opening the arena with the sizes that it was made for.
bool scrub(MemoryOptions options, const Constants& found, Failure* failure) {
  options.bytes = found.bytes;
  options.valueBytesMax = found.valueBytesMax;
  options.geometry = found.geometry;
  options.copies = found.replicasPerSet / REPLICAS_PER_COPY;
  return Memory::create(options, failure) != nullptr;
}

// Returns the number of records that the new arena lacks. Their ghosts keep older copies out, as after an eviction.
uint64_t copyRecords(Source& source, Memory& memory, std::bitset<protocol::SLOTS>* oversizedSlots) {
  Store store(memory, static_cast<uint32_t>(memory.claimWorkerIndex()));  // the new arena has no other worker
  View& view = store.view();
  Copies copies(view, store.locker());
  WholeSlots wholeSlots(store, copies);
  Intake intake(store, copies, wholeSlots);
  // Marks come first, so that they keep their items out.
  uint64_t refused = source.clearMarks() == nullptr || store.clears().copyFrom(*source.clearMarks()) ? 0 : 1;
  uint64_t count = 0;
  const uint64_t damaged = source.read([&](const Item& item) {
    if (count++ % ITEMS_PER_SLICE == 0) store.beginTimeSlice();
    const uint16_t slot = view.localSlot(item.slot);
    uint64_t& clock = view.segments[view.segmentOf(slot)].clock;
    clock = std::max(clock, item.version.time);
    if (item.kind == protocol::ItemKind::FLOOR) return view.slots[slot].raiseFloor(item.version);
    const bool isExpired = item.expiresAt != 0 && item.expiresAt <= nowMs(view);
    if (item.kind != protocol::ItemKind::GHOST && !isExpired) {
      const bool fits = item.value.size() <= view.valueBytesMax;
      if (fits && intake.apply(item, 0, 0, nullptr) != Applied::NO_MEMORY) return;
      if (!fits) (*oversizedSlots)[slot] = true;
      refused++;
    }
    view.rememberVersion(item.hash, slot, item.version);
  });
  return damaged + refused + store.counters().evictions;
}

bool writeCopy(Source& source, const MemoryOptions& options, Migration* migration, Failure* failure) {
  const std::unique_ptr<Memory> memory = Memory::create(options, failure);
  if (memory == nullptr) return false;
  Header& header = *memory->view().header;
  // The store's clock never goes back (Memory::startClock).
  const auto aheadMs = static_cast<int64_t>(source.usedAtMs - memory->usedAtMs());
  if (aheadMs > 0 && aheadMs < static_cast<int64_t>(DAY_MS)) header.clockOffsetMs.fetch_add(aheadMs);
  // One less, so that the node can install the old arena's epoch.
  header.epoch.store(std::max(source.epoch, 1u) - 1);
  memory->limitProtected(source.protectedBytesMax);
  migration->dropped = copyRecords(source, *memory, &migration->oversizedSlots);
  migration->items = memory->stats().items;
  if (migration->dropped == 0 && !source.isHandingOver) header.constants.incarnation = source.incarnation;
  memory->close(true);
  return true;
}

bool syncPath(const std::string& path) {
  const int fd = open(path.c_str(), O_RDONLY | O_CLOEXEC);
  const bool isSynced = fd >= 0 && fsync(fd) == 0;
  if (fd >= 0) close(fd);
  return isSynced;
}

// `isOptional`: the old file stays if the new one lacks anything.
bool replace(Source& source, const std::string& path, MemoryOptions options, bool isOptional, Migration* migration,
             Failure* failure) {
  options.file = path + ".migrating";
  options.startBytes = options.bytes;
  unlink(options.file.c_str());  // left by an interrupted migration
  if (writeCopy(source, options, migration, failure) && !(isOptional && migration->dropped > 0)) {
    if (syncPath(options.file) && rename(options.file.c_str(), path.c_str()) == 0) {
      syncPath(path.substr(0, path.rfind('/') + 1));
      return true;
    }
    fail(failure, "IO", strerror(errno));
  }
  unlink(options.file.c_str());
  failure->message = "The arena " + path + " keeps its items, but cannot be copied for this version and these sizes. " +
                     "Make room for a second file beside it, or remove it to start empty. " + failure->message;
  return false;
}

// Copies an arena whose only fault is that its replica sets are too short for a higher replication factor. The node can
// run without that, so any obstacle leaves the file as it is. A full arena is not tried: the longer replica sets would
// push items out. Nor is one that was not closed gracefully, whose node is missed already.
void widen(const MappedFile& file, const MemoryOptions& options, const Constants& wanted, Migration* migration) {
  const auto* header = reinterpret_cast<const Header*>(file.base);
  const Constants& found = header->constants;
  const bool hasRoom = header->regionsFree.load() >= found.regionCount / WIDEN_FREE_PART;
  if (found.replicasPerSet >= wanted.replicasPerSet || header->clean.load() != CLEAN || !hasRoom || !file.lock())
    return;
  const auto source = readCurrentLayout(file.base, file.bytes);
  const bool isOurs = source->nodeName == options.nodeName && isOfCluster(*source, options, wanted);
  if (!isOurs || source->usedAtMs < options.usedAtMsMin || source->isHandingOver) return;
  Migration done;
  done.layout = found.layoutVersion;
  Failure ignored;
  if (replace(*source, file.path, options, true, &done, &ignored)) *migration = done;
}

// The header of today's layout. Unlike readCurrentLayout(), it needs no scrubbed arena.
struct HeaderSource final : Source {
  HeaderSource(char* base, const Constants& constants) {
    View view;
    View::lay(base, constants, &view);
    readHeader(*view.header);
    for (uint32_t i = 0; i < geometry.segments; i++) items += view.segments[i].items;
  }
  uint64_t read(const std::function<void(const Item&)>&) override { return 0; }

  uint64_t items = 0;
};

// Null: the arena can be used. The conditions are those of Memory::adopt() and migrateArena().
const char* whyUnusable(const Source& source, const MemoryOptions& options, const Constants& wanted) {
  if (!source.isConsistent) return "unclean";
  if (source.seed.first != wanted.seed.first) return "other-cluster";
  if (source.nodeNumber != wanted.nodeNumber) return "other-number";
  if (source.epoch > options.epochMax) return "later-epoch";
  if (!isOfCluster(source, options, wanted)) return "other-cluster";
  return source.usedAtMs < options.usedAtMsMin ? "old-copy" : nullptr;
}

}  // namespace

Finding examineArena(const MemoryOptions& options) {
  Finding finding;
  Constants wanted;
  Failure ignored;
  const MappedFile file(options.file);
  const uint32_t layout = file.layout();
  if (layout == 0 || !makeConstants(options, &wanted, &ignored) || !file.lock()) return finding;
  std::unique_ptr<Source> source;
  if (layout == FIRST_LAYOUT) {
    source = readLayout4(file.base, file.bytes);
    if (source != nullptr && !isOfCluster(*source, options, wanted)) return finding;
  } else if (const Constants* found = findConstants(file.base, file.bytes)) {
    auto header = std::make_unique<HeaderSource>(file.base, *found);
    finding.items = static_cast<int64_t>(header->items);
    source = std::move(header);
  }
  if (source == nullptr || source->nodeName != options.nodeName) return finding;
  finding.cause = whyUnusable(*source, options, wanted);
  finding.incarnation = source->incarnation;
  finding.isUsable = finding.cause == nullptr;
  return finding;
}

std::string arenaOwner(const std::string& path) {
  const MappedFile file(path);
  const uint32_t layout = file.layout();
  if (layout == 0) return "";
  if (layout == FIRST_LAYOUT) {
    const auto source = readLayout4(file.base, file.bytes);
    return source == nullptr ? "" : source->nodeName;
  }
  const Constants* found = findConstants(file.base, file.bytes);
  return found == nullptr ? "" : found->nodeName;
}

bool migrateArena(const MemoryOptions& options, Migration* migration, Failure* failure, bool mayCopy) {
  Constants wanted;
  if (!makeConstants(options, &wanted, failure)) return false;
  const MappedFile file(options.file);
  const uint32_t layout = file.layout();
  if (layout == 0) return true;
  const bool isFirst = layout == FIRST_LAYOUT;
  if (!isFirst) {
    if (layout < LAYOUT_VERSION_MIN || layout > LAYOUT_VERSION) return refuseLayout(options.file, layout, failure);
    const Constants* found = findConstants(file.base, file.bytes);
    if (found == nullptr) return true;
    if (sameShape(options, *found)) {
      if (options.mayWiden) widen(file, options, wanted, migration);
      return true;
    }
    const bool isClean = reinterpret_cast<const Header*>(file.base)->clean.load() == CLEAN;
    if (!isClean && !scrub(options, *found, failure)) return false;
  }
  if (!file.lock()) return fail(failure, "IN_USE", "The arena " + options.file + " is in use by another process.");
  const auto source = isFirst ? readLayout4(file.base, file.bytes) : readCurrentLayout(file.base, file.bytes);
  if (source == nullptr)
    return fail(failure, "NOT_AN_ARENA", "The arena " + options.file + " is damaged; remove it to start empty.");
  if (source->nodeName != options.nodeName) {
    return fail(failure, "WRONG_NODE",
                options.file + " belongs to node " + source->nodeName + ", not to " + options.nodeName + ".");
  }
  const bool isOurs = isOfCluster(*source, options, wanted);
  if (isFirst && !isOurs) {
    return fail(failure, "WRONG_NODE",
                options.file + " has arena layout 4 and belongs to another cluster than the registry's. The file is " +
                    "unchanged: start with its own registry and secret, or remove it to start empty.");
  }
  if (isOurs && source->isConsistent && source->usedAtMs >= options.usedAtMsMin) {
    if (!mayCopy) return fail(failure, "NEEDS_COPY", "The arena " + options.file + " must be copied.");
    migration->layout = layout;
    return replace(*source, file.path, options, false, migration, failure);
  }
  // The items cannot be trusted (Memory::adopt), so the node starts empty.
  if (ftruncate(file.fd, 0) == 0) return true;
  return fail(failure, "IO", "The arena " + options.file + " cannot be emptied: " + strerror(errno));
}

}  // namespace henge
