#include "descriptor_reserve.h"

#include <poll.h>
#include <sys/resource.h>

#include <algorithm>
#include <climits>
#include <tuple>

#include "encryption.h"

namespace henge {

namespace {

// Enough for the handshakes of a burst of nodes. A low limit gives a quarter of itself instead.
constexpr int RESERVE_MAX = 64;
// Descriptors that one system call looks at. poll() refuses more than the process's limit.
constexpr int BLOCK_MAX = 256;

int sizeFor(int limit) { return std::min(RESERVE_MAX, limit / 4); }

// A connection that is neither a client nor a node yet. The least promising one sorts first: one that was refused, then
// one that has sent nothing, and among equals the one whose time for a HELLO ends first.
struct Unknown {
  int promise;
  uint32_t endsAtTick;
  int32_t connection;

  bool operator<(const Unknown& other) const {
    return std::tie(promise, endsAtTick, connection) < std::tie(other.promise, other.endsAtTick, other.connection);
  }
};

int promiseOf(const Connection& connection, Encryption* encryption) {
  if (connection.isEnding()) return 0;
  if (encryption == nullptr) return connection.movedBytes + connection.movedBytesBefore > 0 ? 2 : 1;
  const TlsStream* stream = encryption->streamOf(connection.number);
  return stream != nullptr && stream->isFresh() ? 1 : 2;
}

}  // namespace

int descriptorLimit() {
  rlimit files = {};
  if (getrlimit(RLIMIT_NOFILE, &files) != 0) return INT_MAX;
  return static_cast<int>(std::min<rlim_t>(files.rlim_cur, INT_MAX));
}

int countFreeDescriptors(int first, int end) {
  int count = 0;
  pollfd block[BLOCK_MAX];
  for (int size = 0; first < end; first += size) {
    size = std::min(BLOCK_MAX, end - first);
    for (int i = 0; i < size; i++) block[i] = {first + i, 0, 0};
    // Without a result they count as free: nobody is closed on a guess.
    const bool isKnown = poll(block, static_cast<nfds_t>(size), 0) >= 0;
    for (int i = 0; i < size; i++) count += !isKnown || (block[i].revents & POLLNVAL) != 0 ? 1 : 0;
  }
  return count;
}

int DescriptorReserve::firstBelow(int limit) const { return std::max(0, limit - sizeFor(limit) - nodes_); }

bool DescriptorReserve::has(int descriptor) const { return descriptor >= firstBelow(descriptorLimit()); }

std::vector<int32_t> DescriptorReserve::crowdedOut(ConnectionTable& connections, Sockets& sockets,
                                                   Encryption* encryption) {
  const int limit = descriptorLimit();
  const int first = firstBelow(limit);
  const int free = countFreeDescriptors(first, limit);
  nodes_ = 0;
  if (free == limit - first) return {};
  std::vector<Unknown> unknown;
  std::vector<int32_t> clients;
  for (const Connection& connection : connections) {
    const int descriptor = connection.number < 0 ? -1 : sockets.descriptorOf(connection.number);
    if (descriptor < first || descriptor >= limit) continue;
    if (connection.isOfNode()) nodes_++;
    else if (connection.isClient()) clients.push_back(connection.number);
    else unknown.push_back({promiseOf(connection, encryption), connection.endsAtTick, connection.number});
  }
  std::sort(unknown.begin(), unknown.end());
  // A quarter of the reserve stays free, and a quarter is for connections that may turn out to be nodes.
  const int quarter = sizeFor(limit) / 4;
  const auto lacking = static_cast<size_t>(std::max(0, quarter - free));
  const size_t surplus = unknown.size() - std::min(unknown.size(), static_cast<size_t>(quarter));
  std::vector<int32_t> closed;
  for (size_t i = 0; i < std::min(lacking, surplus); i++) closed.push_back(unknown[i].connection);
  for (size_t i = 0; i < clients.size() && closed.size() < lacking; i++) closed.push_back(clients[i]);
  return closed;
}

}  // namespace henge
