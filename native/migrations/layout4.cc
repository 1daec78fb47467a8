// Reads an arena of layout 4, which the release ddd0d02 wrote. Every size and offset is that release's, and must not
// follow changes of store/layout.h.
//
//   | header, twice | places | counters | learner | slots | segments | page roots | eviction ghosts | version ghosts |
//   | rows | peers | peers' bits | rings | region states | region metas | regions ... |
#include "../store/format.h"
#include "source.h"

namespace henge {

namespace {

struct Header4 {
  uint64_t magic;
  uint32_t layoutVersion, replicated;
  uint64_t bytes;
  uint32_t segments, slotsPerSegment, regionBytes, pageBytes;
  uint32_t granuleShift, regions, rootsPerSegment, ghostEntries, versionGhostSets, valueBytesMax;
  uint64_t seedFirst, seedSecond, incarnation;
  uint32_t manualClock;
  uint16_t nodeNumber, reserved;
  uint32_t rings, ringEntries;
  char nodeName[128];
  char bootId[40];
  uint64_t checksum;  // of all before it
  alignas(64) uint32_t clean;
  uint32_t epoch, installLock, rf;
  uint64_t fenceAtMs, clockOffsetMs, manualMs, slewedAtMs;
};
static_assert(offsetof(Header4, checksum) == 272 && offsetof(Header4, slewedAtMs) == 360, "as released");

struct Place4 {
  uint64_t unread[4];
  uint32_t intentTarget, intentStaged;  // an overwrite in place that was under way: the record, and its new content
  uint64_t rest[3];
};

struct Slot4 {
  uint32_t epoch;
  uint16_t stateAndFlags, floorNode;
  uint32_t items, floorEpoch;
  uint64_t floorTime;
};

struct Segment4 {
  uint32_t unread[7];
  uint32_t pages;
  uint32_t counts[5];
  uint32_t hasVersionGhosts;
  uint32_t direct[16];
  uint32_t rest[2];
};

struct Ghost4 {
  uint64_t hash, time;
  uint32_t epoch;
  uint16_t node, slot;
};

struct Row4 {
  uint32_t leaderEpoch;
  uint8_t length;
  uint8_t unread[41];
  uint8_t roles[15];
  uint8_t rest[19];
};

struct RegionMeta4 {
  uint64_t baseMs;
  uint32_t rest[18];
};

struct Bucket4 {
  uint16_t tags[10];
  uint32_t offsets[10];
  uint32_t strides;
};

// Followed by [expiry 6] [key length 4, value length 4, first fragment 4] [time 8] key value.
struct Record4 {
  int32_t ms;  // relative to the region's base
  uint16_t counter;
  uint8_t stamp, keyLength;
  uint32_t word;  // payload length 19 | kind 2 | HAS_EXPIRY | UPDATING | BIG | encoding 8
  uint16_t heat, isWide;
};

struct Fragment4 {
  uint32_t next, hashLow, word, hashHigh, slot;
};

// In a table at the end of each region, growing down.
struct Stamp4 {
  uint32_t epoch;
  uint16_t node, used;
};
static_assert(sizeof(Place4) == 64 && sizeof(Slot4) == 24 && sizeof(Segment4) == 128 && sizeof(Row4) == 80, "");

constexpr uint64_t HEADERS_BYTES = 8192, COUNTERS_BYTES = 384, LEARNER_BYTES = 60'672;
constexpr uint64_t PLACES = 17, PEERS = 128, GHOST_WAYS = 4, DIRECT = 16;
constexpr uint32_t PAYLOAD = (1u << 19) - 1, HAS_EXPIRY = 1u << 21, UPDATING = 1u << 22, BIG = 1u << 23;
constexpr uint32_t KIND_ITEM = 0, KIND_TOMBSTONE = 1, KIND_FRAGMENT = 2;

template <typename T>
T copyOf(const char* at) {
  T value;
  memcpy(&value, at, sizeof value);
  return value;
}

uint32_t kindOf(uint32_t word) { return word >> 19 & 3; }

class Layout4 final : public Source {
 public:
  explicit Layout4(const char* base) : base_(base), header_(*reinterpret_cast<const Header4*>(base)) {
    geometry = {header_.segments, header_.slotsPerSegment, header_.regionBytes, header_.pageBytes};
    seed = {header_.seedFirst, header_.seedSecond};
    nodeName = header_.nodeName;
    nodeNumber = header_.nodeNumber;
    incarnation = header_.incarnation;
    epoch = header_.epoch;
    usedAtMs = header_.slewedAtMs + header_.clockOffsetMs;
    isConsistent = header_.clean == CLEAN || bootId() == header_.bootId;
    lay();
    for (uint32_t slot = 0; slot < slotCount(); slot++) {
      const Row4& row = rows_[slot];
      for (uint32_t i = 0; i < row.length && i < sizeof row.roles; i++) isHandingOver |= (row.roles[i] & 0x40) != 0;
    }
  }

  uint64_t read(const std::function<void(const Item&)>& visit) override {
    for (uint32_t slot = 0; slot < slotCount(); slot++) {
      const Slot4& word = slots_[slot];
      visit(goneItem(protocol::ItemKind::FLOOR, 0, slot, {word.floorEpoch, word.floorTime, word.floorNode}));
    }
    uint64_t damaged = 0;
    for (uint32_t segment = 0; segment < header_.segments; segment++) {
      const uint64_t ghosts = header_.versionGhostSets * GHOST_WAYS;
      for (uint64_t i = segments_[segment].hasVersionGhosts != 0 ? ghosts : 0; i-- > 0;) {
        const Ghost4& ghost = ghosts_[segment * ghosts + i];
        if (ghost.hash == 0) continue;
        visit(goneItem(protocol::ItemKind::GHOST, ghost.hash, ghost.slot, {ghost.epoch, ghost.time, ghost.node}));
      }
      for (uint32_t page = 0; page < segments_[segment].pages; page++) damaged += readPage(segment, page, visit);
    }
    return damaged;
  }

 private:
  uint32_t slotCount() const { return header_.segments * header_.slotsPerSegment; }

  void lay() {
    uint64_t end = HEADERS_BYTES;
    const auto take = [&](uint64_t bytes, uint64_t alignment = 64) {
      const uint64_t start = (end + alignment - 1) & ~(alignment - 1);
      end = start + bytes;
      return base_ + start;
    };
    const uint64_t segments = header_.segments;
    places_ = reinterpret_cast<const Place4*>(take(sizeof(Place4) * PLACES));
    take(COUNTERS_BYTES * PLACES + LEARNER_BYTES);
    slots_ = reinterpret_cast<const Slot4*>(take(sizeof(Slot4) * slotCount()));
    segments_ = reinterpret_cast<const Segment4*>(take(sizeof(Segment4) * segments));
    roots_ = reinterpret_cast<const uint32_t*>(take(sizeof(uint32_t) * header_.rootsPerSegment * segments));
    take((uint64_t{header_.ghostEntries} + 7) / 8 * 32 * segments);
    ghosts_ = reinterpret_cast<const Ghost4*>(take(sizeof(Ghost4) * GHOST_WAYS * header_.versionGhostSets * segments));
    rows_ = reinterpret_cast<const Row4*>(take(sizeof(Row4) * slotCount()));
    take(64 * PEERS);
    take(10 * PEERS * segments);
    take((64 + sizeof(uint64_t) * header_.ringEntries) * header_.rings);
    take(sizeof(uint64_t) * header_.regions);
    metas_ = reinterpret_cast<const RegionMeta4*>(take(sizeof(RegionMeta4) * header_.regions));
    regions_ = take(0, 4096);
  }

  uint64_t bytesAt(uint32_t offset) const { return uint64_t{offset} << header_.granuleShift; }
  // nullptr: so many bytes at this offset are not within one region.
  const char* at(uint32_t offset, uint64_t bytes) const {
    const uint64_t start = bytesAt(offset);
    const bool isInside = offset != 0 && start / header_.regionBytes < header_.regions &&
                          start % header_.regionBytes + bytes <= header_.regionBytes;
    return isInside ? regions_ + start : nullptr;
  }

  const char* pageOf(uint32_t segment, uint32_t page) const {
    if (page < DIRECT) return at(segments_[segment].direct[page], header_.pageBytes);
    const uint64_t perDirectory = header_.pageBytes / sizeof(uint32_t);
    const uint64_t root = (page - DIRECT) / perDirectory;
    if (root >= header_.rootsPerSegment) return nullptr;
    const char* directory = at(roots_[uint64_t{segment} * header_.rootsPerSegment + root], header_.pageBytes);
    if (directory == nullptr) return nullptr;
    return at(load<uint32_t>(directory + (page - DIRECT) % perDirectory * sizeof(uint32_t)), header_.pageBytes);
  }

  uint64_t readPage(uint32_t segment, uint32_t page, const std::function<void(const Item&)>& visit) {
    const auto* buckets = reinterpret_cast<const Bucket4*>(pageOf(segment, page));
    if (buckets == nullptr) return 1;
    uint64_t damaged = 0;
    for (uint32_t i = 0; i < header_.pageBytes / sizeof(Bucket4); i++) {
      for (const uint32_t offset : buckets[i].offsets) {
        if (offset == 0) continue;
        Item item;
        if (readRecord(finished(offset), &item) && item.slot / header_.slotsPerSegment == segment) visit(item);
        else damaged++;
      }
    }
    return damaged;
  }

  // A record that a killed worker was overwriting is torn, but its new content stands whole in that worker's log.
  uint32_t finished(uint32_t offset) const {
    const char* start = at(offset, sizeof(Record4));
    if (start == nullptr || (copyOf<Record4>(start).word & UPDATING) == 0) return offset;
    for (uint32_t i = 0; i < PLACES; i++) {
      if (places_[i].intentTarget == offset) return places_[i].intentStaged;
    }
    return 0;
  }

  bool readRecord(uint32_t offset, Item* item) {
    const char* const start = at(offset, sizeof(Record4));
    if (start == nullptr) return false;
    const auto head = copyOf<Record4>(start);
    const bool isBig = (head.word & BIG) != 0;
    const uint32_t bigAt = sizeof head + ((head.word & HAS_EXPIRY) != 0 ? 6 : 0);
    const uint32_t timeAt = bigAt + (isBig ? 12 : 0);
    const uint32_t payloadAt = timeAt + ((head.isWide & 1) != 0 ? 8 : 0);
    const uint32_t inlineBytes = (head.word & PAYLOAD) + (isBig ? 0 : head.keyLength);
    if (at(offset, payloadAt + inlineBytes) == nullptr) return false;

    const uint64_t region = bytesAt(offset) / header_.regionBytes;
    const char* const regionEnd = regions_ + (region + 1) * header_.regionBytes;
    const auto stamp = copyOf<Stamp4>(regionEnd - (head.stamp + 1) * sizeof(Stamp4));
    const uint64_t time = (metas_[region].baseMs + static_cast<uint64_t>(int64_t{head.ms})) << 16 | head.counter;
    item->version = {stamp.epoch, payloadAt > timeAt ? load<uint64_t>(start + timeAt) : time, stamp.node};
    memcpy(&item->expiresAt, start + sizeof head, bigAt - sizeof head);
    whole_.assign(start + payloadAt, inlineBytes);
    if (kindOf(head.word) == KIND_TOMBSTONE && inlineBytes == sizeof item->hash + sizeof item->slot) {
      item->kind = protocol::ItemKind::TOMBSTONE;
      item->hash = load<uint64_t>(whole_.data());
      item->slot = load<uint16_t>(whole_.data() + sizeof item->hash);
      return true;
    }
    const uint32_t keyBytes = isBig ? load<uint32_t>(start + bigAt) : head.keyLength;
    if (kindOf(head.word) != KIND_ITEM || keyBytes == 0 || keyBytes > protocol::Limit::KEY_BYTES_MAX) return false;
    if (isBig && !addFragments(load<uint32_t>(start + bigAt + 8), keyBytes, load<uint32_t>(start + bigAt + 4)))
      return false;
    item->key = std::string_view(whole_).substr(0, keyBytes);
    item->value = std::string_view(whole_).substr(keyBytes);
    item->hash = hashOf(seed, item->key.data(), keyBytes);
    item->slot = static_cast<uint16_t>(slotOf(item->key) % slotCount());
    item->encoding = static_cast<uint8_t>(head.word >> 24);
    return true;
  }

  bool addFragments(uint32_t offset, uint32_t keyBytes, uint32_t valueBytes) {
    if (valueBytes > header_.valueBytesMax) return false;
    while (whole_.size() < keyBytes + valueBytes) {
      const char* start = at(offset, sizeof(Fragment4));
      if (start == nullptr) return false;
      const auto fragment = copyOf<Fragment4>(start);
      const uint32_t bytes = fragment.word & PAYLOAD;
      if (kindOf(fragment.word) != KIND_FRAGMENT || bytes == 0 || at(offset, sizeof fragment + bytes) == nullptr)
        return false;
      whole_.append(start + sizeof fragment, bytes);
      offset = fragment.next;
    }
    whole_.resize(keyBytes + valueBytes);
    return true;
  }

  const char* base_;
  const Header4& header_;
  const Place4* places_ = nullptr;
  const Slot4* slots_ = nullptr;
  const Segment4* segments_ = nullptr;
  const uint32_t* roots_ = nullptr;
  const Ghost4* ghosts_ = nullptr;
  const Row4* rows_ = nullptr;
  const RegionMeta4* metas_ = nullptr;
  const char* regions_ = nullptr;
  std::string whole_;  // key and value of the last item
};

}  // namespace

std::unique_ptr<Source> readLayout4(const char* base, uint64_t bytes) {
  if (bytes < HEADERS_BYTES) return nullptr;
  const auto& header = *reinterpret_cast<const Header4*>(base);
  const bool isWhole = header.checksum == hashOf({0x6865, 0x6e6765}, base, offsetof(Header4, checksum));
  // Every node of that release made its arena `replicated`.
  return isWhole && header.bytes == bytes && header.replicated != 0 ? std::make_unique<Layout4>(base) : nullptr;
}

}  // namespace henge
