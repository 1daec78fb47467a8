// Keeps a worker's last file descriptors for other nodes, however many clients want one.
//
//   0                                              first                         limit (RLIMIT_NOFILE)
//   │ files, clients, nodes                          │ reserve: nodes, connections before their HELLO, free │
//
// The kernel gives out the lowest free descriptor, so a connection that gets one of the reserve has found all others
// taken. It is served until its HELLO tells what it is: a node stays, and a client is refused. The reserve grows by one
// for each node in it. If it fills up nevertheless, connections without a HELLO are closed, and then clients that were
// there before the reserve grew or the limit was lowered.
#pragma once

#include <cstdint>
#include <vector>

#include "sockets.h"

namespace henge {

class Encryption;

// How many descriptors this process may have. Another process can change that at any time.
int descriptorLimit();
// The number of free descriptors from `first` up to, and without, `end`. Needs no descriptor itself.
int countFreeDescriptors(int first, int end);

class DescriptorReserve {
 public:
  // Connections that may enter the reserve between two calls of crowdedOut().
  static constexpr int ARRIVALS_MAX = 8;

  bool has(int descriptor) const;
  // The connections to close, so that enough of the reserve is free. `encryption` may be null.
  std::vector<int32_t> crowdedOut(ConnectionTable& connections, Sockets& sockets, Encryption* encryption);

 private:
  int firstBelow(int limit) const;

  int nodes_ = 0;  // connections of other nodes in the reserve, at the last crowdedOut()
};

}  // namespace henge
