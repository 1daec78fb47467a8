#include "call.h"

namespace henge::redis {

namespace {

// A string of this size lies within its object.
constexpr size_t INLINE_BYTES = 15;

size_t bytesOf(const std::string& text) { return text.size() <= INLINE_BYTES ? 0 : text.size(); }

}  // namespace

size_t Client::bytes() const {
  // This names every field, so a new one does not compile until somebody has decided how it counts.
  [[maybe_unused]] const auto& [itsId, ofCluster, itsVisits, itsVersion, itsDatabase, itsName, itsLibraryName,
                                itsLibraryVersion, itsUser, authenticated, sharedRights, itsLogin, closing, inMulti,
                                multiSpoilt, refusedSet, itsQueued, itsQueuedCount, itsReach, itsWatched, watchSpoilt,
                                itsSubscriptions, itsPatterns, itsShardChannels, published, follows] = *this;
  size_t bytes = bytesOf(itsName) + bytesOf(itsLibraryName) + bytesOf(itsLibraryVersion) + bytesOf(itsUser) +
                 bytesOf(itsQueued) + itsWatched.capacity() * sizeof(Watched);
  if (itsLogin) bytes += bytesOf(itsLogin->user) + bytesOf(itsLogin->password);
  if (itsLogin && itsLogin->name) bytes += bytesOf(*itsLogin->name);
  for (const Watched& one : itsWatched) bytes += bytesOf(one.key) + bytesOf(one.version);
  return bytes;
}

std::string Call::takePacked() {
  if (packed != nullptr) return std::move(*std::exchange(packed, nullptr));
  std::string copy;
  appendWords(&copy, words);
  return copy;
}

}  // namespace henge::redis
