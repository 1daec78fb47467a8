#include "shared_keys.h"

#include <algorithm>

#include "../migrations/undeclared_local.h"
#include "../store/bytes.h"
#include "../store/databases.h"
#include "../store/reserved.h"
#include "rights.h"

namespace henge {

namespace {

using protocol::Opcode;
namespace Kind = protocol::NoteKind;

// A note is a key itself. A longer key crosses as a clear of its beginning.
constexpr size_t KEY_BYTES_MAX = 60'000;
constexpr char LOCAL_PREFIX = 2;
constexpr size_t MOMENT_BYTES = 28;

std::string_view withoutDatabase(std::string_view key) {
  return hasDatabasePrefix(key) ? key.substr(DATABASE_PREFIX_BYTES) : key;
}

// Refills of a marker have no moment of staleness, and writes that protect it add a letter.
bool invalidatesTag(const Operation& operation) {
  if (operation.opcode == Opcode::DELETE) return true;
  const std::string_view marker = operation.value;
  return operation.opcode == Opcode::SET && marker.size() == 2 * MOMENT_BYTES &&
         marker.find_first_not_of('0', MOMENT_BYTES) != marker.npos;
}

}  // namespace

bool SharedKeys::share(std::string_view list, bool isLinked) {
  std::vector<std::string> items;
  if (!readPrefixes(list, &items) || std::count(items.begin(), items.end(), "") > 0) return false;
  prefixes_.clear();
  localPrefixes_.clear();
  for (const std::string& item : items) {
    if (item[0] == LOCAL_PREFIX) localPrefixes_.push_back(item.substr(1));
    else prefixes_.push_back({item.substr(1), item[0] != 0});
  }
  isLinked_ = isLinked;
  return true;
}

bool SharedKeys::limit(std::string_view list) {
  std::vector<std::string> items;
  if (!readPrefixes(list, &items)) return false;
  store_.readClock();
  std::vector<Limit> limits;
  uint64_t firstHiddenAtMs = UINT64_MAX;
  for (const std::string& item : items) {
    if (item.size() < sizeof(uint32_t)) return false;
    // The store's clock goes back a little whenever it is slowed down, so a limit that has passed has no time.
    const uint32_t leftMs = load<uint32_t>(item.data());
    Limit limit{item.substr(sizeof(uint32_t)), leftMs == 0 ? 0 : store_.cachedNowMs() + leftMs, false};
    const auto wasTold = [&](const Limit& before) { return before.isTold && before.prefix == limit.prefix; };
    limit.isTold = leftMs == 0 && std::any_of(limits_.begin(), limits_.end(), wasTold);
    firstHiddenAtMs = std::min(firstHiddenAtMs, limit.hiddenAtMs);
    limits.push_back(std::move(limit));
  }
  limits_ = std::move(limits);
  firstHiddenAtMs_ = firstHiddenAtMs;
  return true;
}

bool SharedKeys::isShared(const Operation& operation) const {
  const protocol::Traits& traits = traitsOf(operation.opcode);
  if (!(traits.crossesRegions || operation.isInvalidation) || (operation.flags & traits.localFlag) != 0) return false;
  const std::string_view key = withoutDatabase(operation.key);
  if (isDeclaredLocal(key)) return false;
  if (const size_t at = key.find(reserved::MARK); at != key.npos)
    return beginsWith(key.substr(at), reserved::TAG) && invalidatesTag(operation) && overlaps(key.substr(0, at));
  const bool isSet = operation.opcode == Opcode::SET && !operation.isInvalidation;
  return std::any_of(prefixes_.begin(), prefixes_.end(),
                     [&](const Prefix& prefix) { return (prefix.hasSets || !isSet) && beginsWith(key, prefix.text); });
}

bool SharedKeys::isDeclaredLocal(std::string_view key) const {
  return std::any_of(localPrefixes_.begin(), localPrefixes_.end(),
                     [key](const std::string& prefix) { return beginsWith(key, prefix); });
}

// Henge's adapters use only database 0.
bool SharedKeys::mayBeLocal(std::string_view key) const {
  return isDeclaredLocal(withoutDatabase(key)) || (!hasDatabasePrefix(key) && undeclared::mayBeLocal(key));
}

bool SharedKeys::overlaps(std::string_view prefix) const {
  prefix = withoutDatabase(prefix);
  if (isDeclaredLocal(prefix)) return false;
  return std::any_of(prefixes_.begin(), prefixes_.end(), [prefix](const Prefix& shared) {
    return beginsWith(prefix, shared.text) || beginsWith(shared.text, prefix);
  });
}

void SharedKeys::appendEntry(const Operation& operation, std::string* entries) {
  const std::string_view key = operation.key;
  const bool isSet = operation.opcode == Opcode::SET;
  if (key.size() > KEY_BYTES_MAX || !reserved::isReserved(key))
    return appendEntry(isSet && !operation.isInvalidation ? Kind::SET : Kind::CHANGE, key, entries);
  char staleMs[sizeof(uint64_t)];
  store(staleMs, isSet ? operation.ttlMs : uint64_t{0});
  appendEntry(Kind::TAG, std::string(staleMs, sizeof staleMs).append(key), entries);
}

void SharedKeys::appendEntry(uint8_t kind, std::string_view key, std::string* entries) {
  if (kind != Kind::TAG && key.size() > KEY_BYTES_MAX) {
    kind = Kind::CLEAR;
    key = key.substr(0, KEY_BYTES_MAX);
  }
  char head[sizeof kind + sizeof(uint16_t)];
  store(store(head, kind), static_cast<uint16_t>(key.size()));
  entries->append(head, sizeof head).append(key);
}

bool SharedKeys::isHidden(std::string_view key, uint8_t encoding, std::string_view value) const {
  key = withoutDatabase(key);
  const uint64_t nowMs = store_.cachedNowMs();
  const auto covers = [&](const Limit& one) { return nowMs >= one.hiddenAtMs && beginsWith(key, one.prefix); };
  return std::any_of(limits_.begin(), limits_.end(), covers) && !reserved::isReserved(key) &&
         !isDeclaredLocal(key) && !undeclared::mayBeLocal(key, encoding, value);
}

void SharedKeys::tick() {
  for (Limit& limit : limits_) {
    if (limit.isTold || store_.cachedNowMs() < limit.hiddenAtMs) continue;
    limit.isTold = true;
    if (store_.events().areWatched()) store_.events().note(EVENT_CLEARED, limit.prefix);
  }
}

}  // namespace henge
