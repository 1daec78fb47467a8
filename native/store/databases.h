// The prefixes that keep the databases of Redis clients apart (commands/redis/databases.h). The store knows them
// because a clear of database 0 spares the keys of the others.
#pragma once

#include "hash.h"

namespace henge {

constexpr int DATABASES = 16;
constexpr size_t DATABASE_PREFIX_BYTES = 4;

inline bool hasDatabasePrefix(std::string_view key) {
  return key.size() >= DATABASE_PREFIX_BYTES && key[0] == '\xff' && key[1] >= 'a' && key[1] < 'a' + DATABASES &&
         crc16::of(key.data(), DATABASE_PREFIX_BYTES) == 0;
}

inline int databaseOf(std::string_view key) { return hasDatabasePrefix(key) ? key[1] - 'a' : 0; }

}  // namespace henge
