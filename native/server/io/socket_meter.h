// Reads from the kernel (TCP_INFO) how many bytes each socket carries, and how many wait for the network. Requests pay
// nothing for this. src/status/overload.ts draws the conclusions.
//
// Bytes wait in the socket, or in a switch. The latter show as a round trip above the shortest one, as in TCP Vegas.
// So bytes that only travel far do not count, and neither do those that the receiver does not read.
//
// JavaScript's thread calls this without the engine's lock. A descriptor that is closed meanwhile spoils one reading.
#pragma once

#include <cstdint>
#include <optional>
#include <unordered_map>
#include <vector>

namespace henge {

struct MeteredSocket {
  int32_t connection;
  int descriptor;
  bool isReplication;  // this worker's link to a peer; the others carry clients' requests and responses
  bool isClient;       // of a client, or of a node that forwards to this one
  uint64_t sentBytes = 0;
  uint64_t receivedBytes = 0;
};

struct QueuedBytes {
  uint64_t serving = 0;
  uint64_t replication = 0;
};

// The totals of a socket since it was opened, and its present state.
struct SocketReading {
  uint64_t atUs = 0;
  uint64_t ackedBytes = 0;
  uint64_t receivedBytes = 0;
  uint64_t busyUs = 0;             // with bytes to deliver
  uint64_t receiverLimitedUs = 0;  // the part of that in which the receiver's window was full
  uint64_t unsentBytes = 0;
  uint64_t inFlightBytes = 0;
  uint64_t roundTripUs = 0;
  uint64_t roundTripUsMin = 0;
  uint64_t silentMs = 0;
};

// The bytes that wait for the network, in both directions.
uint64_t queuedBytesOf(const SocketReading& before, const SocketReading& now);

class SocketMeter {
 public:
  // Returns the sockets that have carried most since the last call, with those bytes. A socket counts from the first
  // call that has it.
  std::vector<MeteredSocket> takeBusiest(const std::vector<MeteredSocket>& sockets);
  // Sums over the sockets that takeBusiest() has returned. One system call for each.
  QueuedBytes queued();

 private:
  // A fair sample of thousands of equal clients, and read in well under a millisecond.
  static constexpr size_t BUSIEST_MAX = 256;

  struct Readings {
    SocketReading taken;
    SocketReading last;
  };

  // None: it is no TCP socket, or Linux is older than 4.19.
  static std::optional<SocketReading> read(int descriptor);

  std::unordered_map<int32_t, Readings> readings_;
  std::vector<MeteredSocket> busiest_;
};

}  // namespace henge
