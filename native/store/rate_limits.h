// Recognises the keys of the rate limiters (src/adapters/rate-limit/scope.ts). Other regions never end them.
#pragma once

#include <string_view>

#include "reserved.h"

namespace henge::reserved {

// Such a key is `rate-limit/SCOPE:=KEY` or `rate-limit/SCOPE:#HASH`, in any namespace.
inline bool isOfRateLimit(std::string_view key) {
  constexpr std::string_view NAME = "rate-limit/";
  key = key.substr(0, HEAD_BYTES);
  for (size_t at = key.find(NAME); at != key.npos; at = key.find(NAME, at + 1)) {
    const size_t end = key.find(':', at);
    if (end == key.npos) return false;
    const std::string_view next = key.substr(end + 1, 1);
    if ((at == 0 || key[at - 1] == ':') && (next == "=" || next == "#")) return true;
  }
  return false;
}

}  // namespace henge::reserved
