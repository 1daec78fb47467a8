// Compatibility with links that declare no local prefixes, as those of 0.2.0 cannot: recognises the items of Henge's
// session store and rate limiters by their format. Only commands/shared_keys.cc asks. The relay, which can decompress
// values, has the last word on sessions (src/regions/undeclared-local.ts).
#pragma once

#include <string_view>

#include "../store/reserved.h"
#include "../store/spec.h"

namespace henge::undeclared {

// Where a namespace that begins with `name` starts, at `from` or later.
inline size_t findNamespace(std::string_view key, std::string_view name, size_t from = 0) {
  key = key.substr(0, reserved::HEAD_BYTES);
  size_t at = key.find(name, from);
  while (at != key.npos && at > 0 && key[at - 1] != ':') at = key.find(name, at + 1);
  return at;
}

// `rate-limit/SCOPE:=KEY` or `rate-limit/SCOPE:#HASH`, in any namespace.
inline bool isRateLimit(std::string_view key) {
  constexpr std::string_view NAME = "rate-limit/";
  for (size_t at = findNamespace(key, NAME); at != key.npos; at = findNamespace(key, NAME, at + 1)) {
    const size_t end = key.find(':', at);
    if (end < key.size() - 1 && (key[end + 1] == '=' || key[end + 1] == '#')) return true;
  }
  return false;
}

inline bool mayBeLocal(std::string_view key) {
  return findNamespace(key, "session:") != key.npos || findNamespace(key, "session/") != key.npos || isRateLimit(key);
}

// Whether the outermost object has an object `cookie`, as JSON.stringify writes it.
inline bool hasCookie(std::string_view json) {
  constexpr std::string_view COOKIE = R"("cookie":{)";
  int depth = 0;
  bool isInString = false;
  for (size_t at = 0; at < json.size(); at++) {
    if (!isInString && depth == 1 && json.substr(at, COOKIE.size()) == COOKIE) return true;
    if (json[at] == '\\') at++;
    else if (json[at] == '"') isInString = !isInString;
    else if (!isInString) depth += static_cast<int>(json[at] == '{') - static_cast<int>(json[at] == '}');
  }
  return false;
}

// An empty `value` was not read. A value that cannot be looked into counts as a session: if it were hidden, the relay
// would read a miss and delete it.
inline bool mayBeLocal(std::string_view key, uint8_t encoding, std::string_view value) {
  namespace Encoding = protocol::Encoding;
  if (!mayBeLocal(key)) return false;
  const int kind = encoding & Encoding::KIND_MASK;
  const bool isOfStore = findNamespace(key, "session:") == 0 || findNamespace(key, "session/") != key.npos;
  if (isRateLimit(key) || kind == Encoding::CHUNKED) return true;
  if (kind != Encoding::UTF8) return false;
  if (encoding != Encoding::UTF8 || value.empty() || value == "null") return true;
  return value.front() == '{' && (isOfStore || hasCookie(value));
}

}  // namespace henge::undeclared
