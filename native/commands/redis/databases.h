// The sixteen databases of Redis, as prefixes of the store's keys.
//
//   0xff | 'a' + database | CRC16 of these two, big-endian | key
//
// The CRC of a whole prefix is 0, so it changes no key's slot. Database 0 is that of Henge's client, and its keys have
// no prefix. Only those get one that the store could not take or would confuse: the empty key, and keys that begin with
// a prefix.
#pragma once

#include <string>
#include <string_view>

#include "../../store/databases.h"
#include "../../store/spec.h"
#include "results.h"

namespace henge::redis {

constexpr size_t KEY_BYTES_MAX = protocol::Limit::KEY_BYTES_MAX - DATABASE_PREFIX_BYTES;

// False: it gave an error.
bool readDatabase(std::string_view word, int* database, Results results);
std::string prefixOf(int database);
// The key under which the store has a database's key. It points into `key` or *scratch.
std::string_view storedKey(int database, std::string_view key, std::string* scratch);
// The reverse. False: Redis clients do not see this key, such as a marker of a tag or a chunk of a large value.
bool visibleKey(std::string_view stored, std::string_view* key);

}  // namespace henge::redis
