// Closed loop: C connections with D requests in flight each. Every response is followed at once by the next request.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "../../native/tls/certificates.h"
#include "dialect.h"

namespace henge::bench {

struct LoadOptions {
  std::string host = "127.0.0.1";
  int port = 0;
  // The port of each key, for a cluster. Empty: all keys go to `port`.
  std::vector<int> ports;
  // To each port.
  size_t connections = 50;
  size_t depth = 1;
  size_t keys = 100'000;
  size_t valueBytes = 100;
  double setShare = 0.1;
  double warmUpSeconds = 0;
  double seconds = 1;
  uint64_t seed = 1;
  // TLS certificates; nullptr for connections without TLS. Must outlive the load.
  const Certificates* certificates = nullptr;
};

// Sets every key once, 64 in flight to each port. Prints a line of JSON: operations, seconds, failed.
void fill(const Dialect& dialect, const LoadOptions& options);

// Gets and sets at random for the given time. Prints a line of JSON: the results after the warm-up, with latencies in
// microseconds, and `operationsAll`, which includes the warm-up, for the server's CPU time per operation.
void load(const Dialect& dialect, const LoadOptions& options);

}  // namespace henge::bench
