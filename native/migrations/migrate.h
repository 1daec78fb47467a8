// Copies a node's arena file into a new one if it has an older layout, or was made for other sizes.
#pragma once

#include <bitset>

#include "../store/memory.h"

namespace henge {

struct Migration {
  uint32_t layout = 0;   // of the file that was found; 0: nothing was copied
  uint64_t items = 0;    // in the new file
  uint64_t dropped = 0;  // too large, without room, or damaged
  std::bitset<protocol::SLOTS> oversizedSlots;  // of those that were too large
};

// Prepares `options.file` for Memory::create(). The new file is written beside the old one and then takes its name, so
// an interruption loses nothing. False and *failure: the file cannot be used, and its items are untouched.
// Without `mayCopy`, a file that must be copied fails with NEEDS_COPY.
bool migrateArena(const MemoryOptions& options, Migration* migration, Failure* failure, bool mayCopy = true);

// What migrateArena() and Memory::create() would make of a file. Neither usable nor a cause: the file is missing or
// empty, or they refuse it.
struct Finding {
  bool isUsable = false;
  const char* cause = nullptr;  // why they would start empty
  uint64_t incarnation = 0;
  int64_t items = -1;           // -1: not known
};

// Changes nothing.
Finding examineArena(const MemoryOptions& options);

// The name of the node that made a file, which may be in use. Empty: it is no arena that this version can read.
std::string arenaOwner(const std::string& path);

}  // namespace henge
