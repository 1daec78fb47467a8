#include "socket_meter.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include <algorithm>
#include <cstddef>
#include <ctime>
#include <utility>

namespace henge {

namespace {

// struct tcp_info of linux/tcp.h, as of Linux 4.19. That of glibc ends before most of these fields.
struct TcpInfo {
  uint32_t unused0[14];
  uint32_t lastAckReceivedMs;
  uint32_t unused1[2];
  uint32_t rttUs;
  uint32_t unused2[12];
  uint64_t bytesAcked;
  uint64_t bytesReceived;
  uint32_t unused3[2];
  uint32_t notSentBytes;
  uint32_t minRttUs;
  uint32_t unused4[4];
  uint64_t busyUs;
  uint64_t rwndLimitedUs;
  uint32_t unused5[4];
  uint64_t bytesSent;
  uint64_t bytesRetransmitted;
};
static_assert(offsetof(TcpInfo, rttUs) == 68 && offsetof(TcpInfo, busyUs) == 168 && sizeof(TcpInfo) == 216);

// A full link still brings acknowledgements. Without any, the other end is gone.
constexpr uint64_t UNACKNOWLEDGED_MS_MAX = 1'000;
// Linux delays the acknowledgement of a small response by this, which is no queue.
constexpr uint64_t DELAYED_ACK_US = 40'000;

uint64_t excessOf(uint64_t value, uint64_t base) { return value - std::min(value, base); }

}  // namespace

uint64_t queuedBytesOf(const SocketReading& before, const SocketReading& now) {
  if (now.silentMs > UNACKNOWLEDGED_MS_MAX || now.roundTripUs == 0 || now.atUs <= before.atUs) return 0;
  const uint64_t queueUs = excessOf(now.roundTripUs, now.roundTripUsMin);
  const uint64_t unreadUs = excessOf(now.receiverLimitedUs, before.receiverLimitedUs);
  const uint64_t inSocket = 2 * unreadUs > excessOf(now.busyUs, before.busyUs) ? 0 : now.unsentBytes;
  const uint64_t outbound = now.inFlightBytes * queueUs / now.roundTripUs;
  // Little's law: the rate times the wait.
  const uint64_t receivedBytes = excessOf(now.receivedBytes, before.receivedBytes);
  const uint64_t inbound = receivedBytes * excessOf(queueUs, DELAYED_ACK_US) / (now.atUs - before.atUs);
  return inSocket + outbound + inbound;
}

std::vector<MeteredSocket> SocketMeter::takeBusiest(const std::vector<MeteredSocket>& sockets) {
  const auto before = std::exchange(readings_, {});
  busiest_.clear();
  for (MeteredSocket socket : sockets) {
    const std::optional<SocketReading> now = read(socket.descriptor);
    if (!now) continue;
    readings_[socket.connection] = {*now, *now};
    const auto known = before.find(socket.connection);
    if (known == before.end()) continue;
    readings_[socket.connection].last = known->second.last;
    socket.sentBytes = excessOf(now->ackedBytes, known->second.taken.ackedBytes);
    socket.receivedBytes = excessOf(now->receivedBytes, known->second.taken.receivedBytes);
    if (socket.sentBytes + socket.receivedBytes > 0) busiest_.push_back(socket);
  }
  std::sort(busiest_.begin(), busiest_.end(), [](const MeteredSocket& a, const MeteredSocket& b) {
    return a.sentBytes + a.receivedBytes > b.sentBytes + b.receivedBytes;
  });
  busiest_.resize(std::min(busiest_.size(), BUSIEST_MAX));
  return busiest_;
}

QueuedBytes SocketMeter::queued() {
  QueuedBytes sums;
  for (const MeteredSocket& socket : busiest_) {
    const std::optional<SocketReading> now = read(socket.descriptor);
    if (!now) continue;
    const SocketReading before = std::exchange(readings_[socket.connection].last, *now);
    (socket.isReplication ? sums.replication : sums.serving) += queuedBytesOf(before, *now);
  }
  return sums;
}

std::optional<SocketReading> SocketMeter::read(int descriptor) {
  TcpInfo info = {};
  socklen_t bytes = sizeof info;
  if (getsockopt(descriptor, IPPROTO_TCP, TCP_INFO, &info, &bytes) != 0 || bytes < sizeof info) return std::nullopt;
  timespec now = {};
  clock_gettime(CLOCK_MONOTONIC, &now);
  SocketReading reading;
  reading.atUs = static_cast<uint64_t>(now.tv_sec * 1'000'000 + now.tv_nsec / 1'000);
  reading.ackedBytes = info.bytesAcked;
  reading.receivedBytes = info.bytesReceived;
  reading.busyUs = info.busyUs;
  reading.receiverLimitedUs = info.rwndLimitedUs;
  reading.unsentBytes = info.notSentBytes;
  reading.inFlightBytes = excessOf(info.bytesSent, info.bytesRetransmitted + info.bytesAcked);
  reading.roundTripUs = info.rttUs;
  reading.roundTripUsMin = info.minRttUs;
  reading.silentMs = info.lastAckReceivedMs;
  return reading;
}

}  // namespace henge
