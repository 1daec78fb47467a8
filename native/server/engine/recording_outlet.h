// An outlet that keeps an engine's bytes in a list, for the simulator and for tests.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "transport.h"

namespace henge {

// Bytes for a connection. Empty: the connection is to be closed.
struct Carried {
  int32_t connection;
  std::string bytes;
};

class RecordingOutlet final : public Outlet {
 public:
  size_t write(int32_t connection, std::string_view bytes) override {
    carried_.push_back({connection, std::string(bytes)});
    return bytes.size();
  }
  void watch(int32_t, bool, bool) override {}
  void finish(int32_t connection) override { carried_.push_back({connection, {}}); }
  void close(int32_t connection) override { carried_.push_back({connection, {}}); }

  std::vector<Carried> take() { return std::exchange(carried_, {}); }

 private:
  std::vector<Carried> carried_;
};

}  // namespace henge
