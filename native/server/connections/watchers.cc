#include "watchers.h"

#include <algorithm>
#include <utility>

#include "../../commands/lock_bells.h"
#include "../../commands/rights.h"
#include "../../protocol/henge/encoder.h"
#include "../../store/bytes.h"

namespace henge {

namespace {

// The least pause between two batches. A value in a near cache is stale for this long, and for the way to the client.
constexpr uint64_t PAUSE_NS_MIN = 2'000'000;
// The pause for each connection that was sent events. A send takes some microseconds, so watchers take at most a tenth
// of a worker's time, however many they are.
constexpr uint64_t PAUSE_NS_EACH = 50'000;
// The pause for each prefix, which takes a tenth of this to look up.
constexpr uint64_t PAUSE_NS_PREFIX = 1'000;
// The most bytes of events in one frame, unless a single event is larger. Every node may send frames of this size.
constexpr size_t FRAME_BYTES = 32 * 1024;

std::string_view keyOf(std::string_view event) { return event.substr(EVENT_HEAD_BYTES); }

std::string_view takeEvent(std::string_view* events) {
  const std::string_view event = events->substr(0, EVENT_HEAD_BYTES + load<uint16_t>(events->data() + 1));
  events->remove_prefix(event.size());
  return event;
}

// The second events of the bells among these events (lock_bells.h).
std::string sharedBellsOf(std::string_view events) {
  std::string shared;
  while (!events.empty()) {
    const std::string_view event = takeEvent(&events);
    if (static_cast<uint8_t>(event[0]) != protocol::EventKind::DELETED) continue;
    const std::string key = bells::sharedKeyOf(keyOf(event));
    if (key.empty()) continue;
    char head[EVENT_HEAD_BYTES] = {event[0]};
    store(head + 1, static_cast<uint16_t>(key.size()));
    shared.append(head, sizeof head).append(key);
  }
  return shared;
}

bool overlaps(const std::vector<std::string>& prefixes, std::string_view cleared) {
  return std::any_of(prefixes.begin(), prefixes.end(), [cleared](const std::string& prefix) {
    return !reserved::isOfLinks(prefix) && (beginsWith(prefix, cleared) || beginsWith(cleared, prefix));
  });
}

// A frame has the layout of a response to SCAN, with a number for the cursor and events for the keys.
void appendFrame(std::string* frames, uint64_t number, std::string_view events) {
  const size_t at = frames->size();
  frames->resize(at + SCAN_OVERHEAD_BYTES);
  frames->append(events);
  encodeScan(frames->data() + at, 0, number, events.size());
}

}  // namespace

std::vector<Watchers::Watch>::iterator Watchers::find(int32_t connection) {
  return std::find_if(watches_.begin(), watches_.end(),
                      [connection](const Watch& watch) { return watch.connection == connection; });
}

bool Watchers::set(int32_t connection, std::string_view list, uint64_t* next, bool isForwarder) {
  std::vector<std::string> prefixes;
  if (list.size() > protocol::Limit::WATCH_BYTES_MAX || !readPrefixes(list, &prefixes)) return false;
  if (prefixes.size() > protocol::Limit::WATCH_PREFIXES_MAX) return false;
  if (prefixes.empty()) {
    remove(connection);
    return true;
  }
  if (watches_.empty()) listen(true);
  auto watch = find(connection);
  if (watch == watches_.end()) watch = watches_.insert(watch, Watch{connection, {}});
  watch->isForwarder = isForwarder;
  std::sort(prefixes.begin(), prefixes.end());
  const std::vector<std::string> before = std::exchange(watch->prefixes, {});
  for (std::string& prefix : prefixes) {
    const bool isCovered = !watch->prefixes.empty() && beginsWith(prefix, watch->prefixes.back());
    if (!isCovered) watch->prefixes.push_back(std::move(prefix));
  }
  if (watch->prefixes != before) {
    changes_++;
    narrow();
  }
  *next = watch->next;
  return true;
}

void Watchers::remove(int32_t connection) {
  const auto watch = find(connection);
  if (watch == watches_.end()) return;
  const auto at = static_cast<size_t>(watch - watches_.begin());
  if (at < told_) told_--;
  else if (at < told_ + untold_) untold_--;
  watches_.erase(watch);
  changes_++;
  if (watches_.empty()) listen(false);
  else narrow();
}

std::vector<int32_t> Watchers::connections() const {
  std::vector<int32_t> all;
  for (const Watch& watch : watches_) all.push_back(watch.connection);
  return all;
}

std::vector<std::string_view> Watchers::allPrefixes() const {
  std::vector<std::string_view> all;
  for (const Watch& watch : watches_) all.insert(all.end(), watch.prefixes.begin(), watch.prefixes.end());
  return all;
}

const std::vector<std::string>& Watchers::prefixesOf(int32_t connection) {
  static const std::vector<std::string> NONE;
  const auto watch = find(connection);
  return watch == watches_.end() ? NONE : watch->prefixes;
}

uint64_t Watchers::nextOf(int32_t connection) {
  const auto watch = find(connection);
  return watch == watches_.end() ? 0 : watch->next;
}

bool Watchers::hasLost(int32_t connection) {
  const auto watch = find(connection);
  return watch != watches_.end() && watch->hasLost;
}

void Watchers::listen(bool isListening) {
  if (heard_ != nullptr) *heard_ = {};
  else worker_.store().events().watch(isListening);
}

void Watchers::narrow() {
  const auto isOfNotes = [](const Watch& watch) {
    return std::all_of(watch.prefixes.begin(), watch.prefixes.end(), reserved::isNote);
  };
  if (heard_ == nullptr) worker_.store().events().narrow(std::all_of(watches_.begin(), watches_.end(), isOfNotes));
}

bool Watchers::areEventsWaiting() const {
  return heard_ != nullptr ? heard_->hasLost || !heard_->bytes.empty() : worker_.store().events().areWaiting();
}

uint64_t Watchers::idleNs(uint64_t nowNs) const {
  if (watches_.empty() || !areEventsWaiting()) return UINT64_MAX;
  const uint64_t passedNs = nowNs - toldAtNs_;
  return passedNs >= pauseNs_ ? 0 : pauseNs_ - passedNs;
}

void Watchers::tell(uint64_t nowNs, Budget& budget, const Send& send, uint64_t sharers) {
  if (!isTelling()) {
    const bool isPausing = nowNs - toldAtNs_ < pauseNs_;
    if (watches_.empty() || isPausing || !(isTicked_ || areEventsWaiting())) return;
    isTicked_ = false;
    toldAtNs_ = nowNs;
    pauseNs_ = 0;
    takeEvents();
    told_ = 0;
    untold_ = watches_.size();
  }
  do {
    untold_--;
    tellOne(&watches_[told_++], budget, send);
  } while (isTelling() && !budget.isSpent());
  if (!isTelling()) pauseNs_ = std::max(pauseNs_ * sharers, PAUSE_NS_MIN);
}

void Watchers::takeEvents() {
  bytes_.clear();
  events_.clear();
  byKey_.clear();
  if (heard_ != nullptr) bytes_.swap(heard_->bytes);
  const bool isWhole =
      heard_ != nullptr ? !std::exchange(heard_->hasLost, false) : worker_.store().events().read(&bytes_);
  for (Watch& watch : watches_) watch.hasLost |= !isWhole;
  if (heard_ == nullptr) bytes_ += sharedBellsOf(bytes_);
  for (std::string_view rest = bytes_; !rest.empty();) {
    const std::string_view event = takeEvent(&rest);
    if (static_cast<uint8_t>(event[0]) != EVENT_CLEARED) {
      events_.push_back(event);
      continue;
    }
    for (Watch& watch : watches_) {
      if (!overlaps(watch.prefixes, keyOf(event))) continue;
      if (watch.isForwarder) watch.clears.push_back(event);
      else watch.hasLost = true;
    }
  }
}

// Sends a watcher its events. If it has too much to read already, it has lost them.
void Watchers::tellOne(Watch* watch, Budget& budget, const Send& send) {
  const uint64_t gaps = watch->hasLost ? 1 : 0;
  const uint64_t before = watch->next;
  std::string frames = framesFor(watch);
  const size_t bytes = frames.size();
  pauseNs_ += watch->prefixes.size() * PAUSE_NS_PREFIX;
  budget.spendWords(watch->prefixes.size() + watch->next - before);
  budget.spendRequest(bytes);
  if (bytes == 0) return;
  pauseNs_ += PAUSE_NS_EACH;
  watch->hasLost = !send(watch->connection, std::move(frames));
  if (watch->hasLost) {
    watch->next = before;
    return;
  }
  Counters& counters = worker_.counters();
  counters.bytesOut += bytes;
  counters.events += watch->next - before - gaps;
  counters.eventGaps += gaps;
}

// The events that a watcher gets, in the order in which they happened.
std::vector<std::string_view> Watchers::eventsFor(const Watch& watch) {
  if (watch.prefixes.front().empty()) return events_;
  if (byKey_.empty()) {
    byKey_ = events_;
    std::sort(byKey_.begin(), byKey_.end(), [](auto one, auto other) { return keyOf(one) < keyOf(other); });
  }
  std::vector<std::string_view> found;
  for (const std::string& prefix : watch.prefixes) {
    const auto isBefore = [](std::string_view event, const std::string& text) { return keyOf(event) < text; };
    auto event = std::lower_bound(byKey_.begin(), byKey_.end(), prefix, isBefore);
    for (; event != byKey_.end() && beginsWith(keyOf(*event), prefix); ++event) found.push_back(*event);
  }
  // All of them are parts of `bytes_`.
  std::sort(found.begin(), found.end(), [](auto one, auto other) { return one.data() < other.data(); });
  return found;
}

// The frames with a watcher's new events. A loss takes a number too, and is told at once, in an empty frame if need be.
std::string Watchers::framesFor(Watch* watch) {
  std::string frames;
  std::string matching;
  uint64_t first = watch->next += watch->hasLost ? 1 : 0;
  std::vector<std::string_view> events = eventsFor(*watch);
  events.insert(events.begin(), watch->clears.begin(), watch->clears.end());
  watch->clears.clear();
  for (const std::string_view event : events) {
    if (!matching.empty() && matching.size() + event.size() > FRAME_BYTES) {
      appendFrame(&frames, first, matching);
      matching.clear();
      first = watch->next;
    }
    matching.append(event);
    watch->next++;
  }
  if (!matching.empty() || (watch->hasLost && frames.empty())) appendFrame(&frames, first, matching);
  return frames;
}

}  // namespace henge
