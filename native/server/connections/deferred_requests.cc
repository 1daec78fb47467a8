#include "deferred_requests.h"

#include <algorithm>
#include <utility>

namespace henge {

size_t DeferredRequests::bytesOf(const Deferred& request) {
  return sizeof request + 2 * sizeof(Key) + request.frame.size() + request.key.size();
}

bool DeferredRequests::isLastWriteOf(uint64_t keyId, uint32_t requestId) const {
  const auto found = keys_.find(keyId);
  return found != keys_.end() && requestId != 0 && found->second.lastWriteId == requestId;
}

bool DeferredRequests::hasWriteUnder(uint16_t origin, std::string_view prefix) const {
  const auto matches = [&](const Deferred& one) {
    const bool isOwnWrite = one.isWrite && one.keyId != 0 && one.origin == origin;
    return isOwnWrite && std::string_view(one.key).substr(0, prefix.size()) == prefix;
  };
  return std::any_of(lines_.begin(), lines_.end(),
                     [&](const auto& line) { return std::any_of(line.second.begin(), line.second.end(), matches); });
}

void DeferredRequests::add(Deferred request, int link) {
  uint64_t line = uint64_t{request.asker.flow} << 32 | static_cast<uint32_t>(link);
  if (request.keyId != 0) {
    Key& key = keys_[request.keyId];
    if (key.requests++ == 0) key.line = line;
    if (request.isWrite) key.lastWriteId = request.asker.requestId;
    line = key.line;
  }
  request.arrival = arrivals;
  bytes_ += bytesOf(request);
  lines_[line].push_back(std::move(request));
}

void DeferredRequests::pop() {
  const auto line = lines_.find(line_++);
  const Deferred& first = line->second.front();
  if (first.keyId != 0 && --keys_[first.keyId].requests == 0) keys_.erase(first.keyId);
  bytes_ -= bytesOf(first);
  line->second.pop_front();
  if (line->second.empty()) lines_.erase(line);
}

}  // namespace henge
