#include "relayed_watches.h"

#include <algorithm>
#include <utility>

#include "../../commands/rights.h"
#include "../../store/bytes.h"

namespace henge {

namespace {

using protocol::Limit::WATCH_BYTES_MAX;
using protocol::Limit::WATCH_PREFIXES_MAX;

// Sorted prefixes, cut to a length, without those that others cover. Nothing: they are too many for a WATCH.
std::optional<std::vector<std::string>> cutTo(size_t length, const std::vector<std::string_view>& sorted) {
  std::vector<std::string> kept;
  size_t bytes = 0;
  for (const std::string_view prefix : sorted) {
    if (!kept.empty() && beginsWith(prefix, kept.back())) continue;
    bytes += sizeof(uint16_t) + kept.emplace_back(prefix.substr(0, length)).size();
    if (kept.size() > WATCH_PREFIXES_MAX || bytes > WATCH_BYTES_MAX) return std::nullopt;
  }
  return kept;
}

bool areWholeEvents(std::string_view events, uint64_t* count) {
  for (; !events.empty(); ++*count) {
    if (events.size() < EVENT_HEAD_BYTES) return false;
    const size_t bytes = EVENT_HEAD_BYTES + load<uint16_t>(events.data() + 1);
    if (bytes > events.size()) return false;
    events.remove_prefix(bytes);
  }
  return true;
}

}  // namespace

bool RelayedWatches::ask(const Awaited& request, std::string_view prefixes) {
  uint64_t next = 0;
  if (!watchers_.set(request.client, prefixes, &next)) return false;
  waiting_.push_back(request);
  for (const std::string& prefix : watchers_.prefixesOf(request.client)) {
    const auto after = std::upper_bound(prefixes_.begin(), prefixes_.end(), prefix);
    isLacking_ |= after == prefixes_.begin() || !beginsWith(prefix, *(after - 1));
  }
  return true;
}

void RelayedWatches::tick(uint64_t nowMs) {
  watchers_.tick();
  if (nowMs < tidyAtMs_ || listedChanges_ == watchers_.changes()) return;
  tidyAtMs_ = nowMs + SURPLUS_MS_MAX;
  relist();
}

// Prefixes that are too many for one WATCH are cut to the greatest length at which they fit. Length 0 always does.
void RelayedWatches::relist() {
  std::vector<std::string_view> all = watchers_.allPrefixes();
  std::sort(all.begin(), all.end());
  size_t fits = 0;
  for (size_t tooLong = WATCH_BYTES_MAX; fits + 1 < tooLong;) {
    const size_t length = (fits + tooLong) / 2;
    (cutTo(length, all) ? fits : tooLong) = length;
  }
  std::vector<std::string> prefixes = *cutTo(fits, all);
  isDue_ |= prefixes != prefixes_;
  prefixes_ = std::move(prefixes);
  listedChanges_ = watchers_.changes();
  isLacking_ = false;
}

std::optional<std::string_view> RelayedWatches::takeDue() {
  if (isAsking_ || (waiting_.empty() && !isDue_)) return std::nullopt;
  if (isLacking_) relist();
  isAsking_ = true;
  isDue_ = false;
  asked_ = std::exchange(waiting_, {});
  list_.clear();
  for (const std::string& prefix : prefixes_) {
    char length[sizeof(uint16_t)];
    store(length, static_cast<uint16_t>(prefix.size()));
    list_.append(length, sizeof length).append(prefix);
  }
  return list_;
}

std::vector<Awaited> RelayedWatches::confirm(const Reply& reply) {
  isAsking_ = false;
  const bool isOk = static_cast<protocol::Status>(reply.status) == protocol::Status::OK;
  if (isOk && list_.empty()) expected_ = 0;  // the target's next watch is a new one
  // The target has lost events, and has found no room to say so. It will, and may lose more until then.
  else if (isOk && reply.extras.size() == sizeof expected_)
    heard_.hasLost |= load<uint64_t>(reply.extras.data()) != expected_;
  return std::exchange(asked_, {});
}

bool RelayedWatches::hear(const Reply& reply) {
  uint64_t count = 0;
  if (reply.extras.size() != sizeof expected_ || !areWholeEvents(reply.value, &count)) return false;
  const auto first = load<uint64_t>(reply.extras.data());
  const bool hasRoom = heard_.bytes.size() + reply.value.size() <= WAITING_BYTES_MAX;
  const bool isWhole = std::exchange(expected_, first + count) == first && hasRoom;
  if (watchers_.count() == 0) return true;
  heard_.hasLost |= !isWhole;
  if (hasRoom) heard_.bytes.append(reply.value);
  return true;
}

std::vector<Awaited> RelayedWatches::takeOpen() {
  asked_.insert(asked_.end(), waiting_.begin(), waiting_.end());
  waiting_.clear();
  return std::exchange(asked_, {});
}

}  // namespace henge
