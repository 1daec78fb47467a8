// Clients' walks through many items: scans and clears by prefix. Each call is one step, and returns a cursor.
#pragma once

#include <functional>

#include "writes.h"

namespace henge {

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

class Walks {
 public:
  Walks(Store& store, Writes& writes) : store_(store), view_(store.view()), writes_(writes) {}

  // Adds keys with this prefix to the list until it has enough. Returns the next cursor, 0 at the end.
  uint64_t scan(uint64_t cursor, std::string_view prefix, KeyList* list);
  // Deletes keys with this prefix that were written before the clear's first step. `sent` is called for every write
  // that goes to replicas. `isMeant`, if given, may spare keys.
  Cleared clear(uint64_t cursor, std::string_view prefix, uint64_t* horizon, uint64_t* next,
                const std::function<void(const Written&)>& sent,
                const std::function<bool(std::string_view key)>& isMeant = nullptr);

 private:
  template <typename Visit>
  uint64_t step(uint64_t cursor, Visit visit);
  bool hasItems(uint32_t segment);
  uint64_t latestStamp() const;

  Store& store_;
  View& view_;
  Writes& writes_;
};

}  // namespace henge
