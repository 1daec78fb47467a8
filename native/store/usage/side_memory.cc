#include "side_memory.h"

#include <fcntl.h>
#include <linux/memfd.h>
#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>

#include "../expiry_tree.h"
#include "../forgotten_keys.h"
#include "../recent_writes.h"
#include "load_notes.h"
#include "repeat_notes.h"

namespace henge {

namespace {

constexpr uint64_t MIB = 1024 * 1024;
constexpr size_t LOAD_NOTES_AT = sizeof(SideHeader) + WORKER_INDEXES_MAX * sizeof(Notebook) + sizeof(RepeatNotes);
constexpr size_t TABLES_AT = LOAD_NOTES_AT + sizeof(LoadNotes);
static_assert(TABLES_AT % alignof(RemovalSet) == 0);

uint32_t setsIn(uint64_t bytes) { return static_cast<uint32_t>(std::max<uint64_t>(1, bytes / sizeof(RemovalSet))); }

// The pages of arm64 may have 64 KiB.
size_t toWholePages(size_t bytes) { return (bytes + 0xffff) & ~size_t{0xffff}; }

}  // namespace

// Recent removals grow with the node. A sample need not: 65,000 to 130,000 keys give a group with a twentieth of the
// misses its causes to within a point or two.
SideMemory::SideMemory(const Constants& constants)
    : seed_(constants.seed),
      arenaBytes_(constants.bytes),
      recent_{nullptr, setsIn(std::min(constants.bytes / 256, 64 * MIB))},
      sampled_{nullptr, setsIn(std::min(constants.bytes / 36, 4 * MIB))},
      followedSets_(static_cast<uint32_t>(std::clamp<uint64_t>(constants.bytes / 8192, 16, 2048))),
      blocksAt_(toWholePages(TABLES_AT + (size_t{recent_.count} + sampled_.count) * sizeof(RemovalSet) +
                             followedSets_ * sizeof(FollowedSet))),
      samplesAt_(blocksAt_ + toWholePages(Occupancy::BLOCKS_MAX * sizeof(SampleBlock))),
      writesAt_(samplesAt_ + toWholePages(constants.regionCount * sizeof(RegionSample))),
      expiriesAt_(writesAt_ + toWholePages(RecentWrites::bytesFor(constants))),
      forgottenAt_(expiriesAt_ + toWholePages(ExpiryTree::bytesFor(constants))),
      bytes_(forgottenAt_ + toWholePages(ForgottenKeys::bytesFor(constants))) {}

SideMemory::~SideMemory() {
  if (base_ != nullptr) munmap(base_, bytes_);
  if (descriptor_ >= 0) close(descriptor_);
}

// Descriptor -1 gives memory that only this process has.
bool SideMemory::map(int descriptor) {
  const int kind = descriptor < 0 ? MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE : MAP_SHARED;
  void* base = mmap(nullptr, bytes_, PROT_READ | PROT_WRITE, kind, descriptor, 0);
  if (base == MAP_FAILED) return false;
  if (base_ != nullptr) munmap(base_, bytes_);
  base_ = static_cast<char*>(base);
  recent_.sets = reinterpret_cast<RemovalSet*>(base_ + TABLES_AT);
  sampled_.sets = recent_.sets + recent_.count;
  return true;
}

std::unique_ptr<SideMemory> SideMemory::create(Header* arena) {
  std::unique_ptr<SideMemory> side(new SideMemory(arena->constants));
  side->descriptor_ = memfd_create("henge-usage", MFD_CLOEXEC);
  if (side->descriptor_ < 0 || ftruncate(side->descriptor_, static_cast<off_t>(side->bytes_)) != 0) return nullptr;
  if (!side->map(side->descriptor_)) return nullptr;
  side->header().token = arena->sideToken = arena->constants.incarnation ^ monotonicNs();
  arena->sidePid = getpid();
  arena->sideDescriptor = side->descriptor_;
  return side;
}

std::unique_ptr<SideMemory> SideMemory::attach(const Header& arena) {
  std::unique_ptr<SideMemory> side(new SideMemory(arena.constants));
  char path[64];
  snprintf(path, sizeof path, "/proc/%d/fd/%d", arena.sidePid, arena.sideDescriptor);
  // The number may be another process's by now, and name anything.
  char target[32] = {};
  const bool isOurs = readlink(path, target, sizeof target - 1) > 0 && strstr(target, "henge-usage") != nullptr;
  const int descriptor = isOurs ? open(path, O_RDWR | O_CLOEXEC) : -1;
  const bool isFound = descriptor >= 0 && lseek(descriptor, 0, SEEK_END) == static_cast<off_t>(side->bytes_) &&
                       side->map(descriptor) && side->header().token == arena.sideToken;
  if (descriptor >= 0) close(descriptor);
  return isFound || side->map(-1) ? std::move(side) : nullptr;
}

char* SideMemory::loadNotes() const { return base_ + LOAD_NOTES_AT; }

// Gives the pages back to the system, if it can.
void SideMemory::zeroForgottenKeys() const {
  const size_t bytes = bytes_ - forgottenAt_;
  if (madvise(forgottenKeys(), bytes, MADV_REMOVE) != 0) memset(forgottenKeys(), 0, bytes);
}

Reuse SideMemory::reuse(uint32_t workerIndex) const {
  auto* sets = reinterpret_cast<FollowedSet*>(sampled_.sets + sampled_.count);
  return Reuse({sets, followedSets_, arenaBytes_}, &header().reuse, &notebook(workerIndex).reuse);
}

void SideMemory::sumReuse(uint64_t nowMs, ReuseCounts* sum) const {
  *sum = {};
  for (uint32_t workerIndex = 0; workerIndex < WORKER_INDEXES_MAX; workerIndex++) {
    if (isUsed(workerIndex)) sum->add(notebook(workerIndex).reuse, 1);
  }
  reuse(0).addOpen(nowMs, sum);
}

bool isSideSharedByAll(const View& view) {
  for (uint32_t workerIndex = 1; workerIndex < WORKER_INDEXES_MAX; workerIndex++) {
    if (view.workers[workerIndex].pid != 0 && !view.side->isUsed(workerIndex)) return false;
  }
  return view.side->header().token == view.header->sideToken;
}

}  // namespace henge
