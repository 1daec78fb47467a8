// An arena that is read to be copied into a new one, whatever its layout. Reading changes nothing.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "../store/memory.h"

namespace henge {

struct Source {
  virtual ~Source() = default;

  // Calls `visit` for all floors, ghosts, tombstones and items, a segment's oldest ghosts first. Views are valid during
  // the call. Returns the number of records that were damaged.
  virtual uint64_t read(const std::function<void(const Item&)>& visit) = 0;

  // Null: the layout has no clear marks.
  virtual const View* clearMarks() const { return nullptr; }

  // Fills the fields below from a header of today's layout, except `isHandingOver`.
  void readHeader(const Header& header);

  Geometry geometry;
  HashSeed seed;
  std::string nodeName;
  uint16_t nodeNumber = 0;
  uint64_t incarnation = 0;
  uint32_t epoch = 0;
  uint64_t usedAtMs = 0;
  uint64_t protectedBytesMax = 0;
  // It was closed in order, or the machine has run since: all its pages are of one moment.
  bool isConsistent = false;
  // A slot changes its leader within the epoch, and only the slot's replica set says how far that has come.
  bool isHandingOver = false;
};

// The readers, over a mapped file. nullptr: the header is damaged, or does not fit the file's size.
std::unique_ptr<Source> readLayout4(const char* base, uint64_t bytes);
// Layouts from LAYOUT_VERSION_MIN on. An arena that was not closed in order must have been scrubbed.
std::unique_ptr<Source> readCurrentLayout(char* base, uint64_t bytes);

// A floor or a ghost.
inline Item goneItem(uint8_t kind, uint64_t hash, uint32_t slot, const Version& version) {
  Item item;
  item.kind = kind;
  item.hash = hash;
  item.slot = static_cast<uint16_t>(slot);
  item.version = version;
  return item;
}

}  // namespace henge
