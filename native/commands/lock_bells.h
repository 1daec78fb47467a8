// Shared bells, by which one watched prefix wakes a client for any number of locks (docs/internals/protocol.md,
// "Locks").
//
// A release deletes the key LOCK:bell:CLIENT. That key begins with the lock's name, so it takes a prefix for each lock.
// The node therefore reports each such delete a second time, under a key that begins with the client's id. That key has
// only a checksum of the lock's name, so every user may watch it.
#pragma once

#include <string>
#include <string_view>

#include "../store/hash.h"
#include "../store/reserved.h"

namespace henge::bells {

constexpr std::string_view SHARED{"\0henge:bell:", 12};

// Whether the prefix names the shared bell of one client.
inline bool isShared(std::string_view prefix) {
  return prefix.substr(0, SHARED.size()) == SHARED && prefix.find(':', SHARED.size()) != prefix.npos;
}

// The key of the second event; empty if `key` is not the bell of a lock.
inline std::string sharedKeyOf(std::string_view key) {
  constexpr std::string_view BELL = "}:bell:";
  constexpr size_t CLIENT_BYTES_MAX = 64;
  const size_t at = reserved::isOfLock(key) ? key.rfind('}') : key.npos;
  if (at == key.npos || key.substr(at, BELL.size()) != BELL) return {};
  const std::string_view client = key.substr(at + BELL.size(), CLIENT_BYTES_MAX);
  return std::string(SHARED).append(client).append(":").append(std::to_string(crc16::of(key.data(), key.size())));
}

}  // namespace henge::bells
