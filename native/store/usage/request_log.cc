#include "request_log.h"

#include "side_memory.h"

namespace henge {

bool RequestFilters::isMonitored(std::string_view key, uint64_t nowMs) const {
  return std::any_of(monitors, monitors + MONITORS_MAX, [&](const Monitor& one) {
    const std::string_view prefix = one.prefix.view();
    return nowMs < one.untilMs.load(std::memory_order_relaxed) && key.substr(0, prefix.size()) == prefix;
  });
}

void RequestFilters::monitor(std::string_view prefix, uint64_t nowMs, uint64_t untilMs) {
  prefix = prefix.substr(0, sizeof monitors[0].prefix.bytes);
  const auto isSame = [&](const Monitor& one) { return one.prefix.view() == prefix && one.untilMs.load() > nowMs; };
  Monitor* found = std::find_if(monitors, monitors + MONITORS_MAX, isSame);
  for (Monitor* one = monitors; found == monitors + MONITORS_MAX && one < monitors + MONITORS_MAX; one++) {
    uint64_t endedMs = one->untilMs.load();
    if (endedMs > nowMs || !one->untilMs.compare_exchange_strong(endedMs, untilMs)) continue;
    one->prefix.set(prefix);
    found = one;
  }
  if (found == monitors + MONITORS_MAX) (--found)->prefix.set("");
  found->untilMs.store(untilMs);
  monitoredUntilMs.store(untilMs);
}

std::vector<RequestLine> slowRequests(const SideMemory& side) {
  std::vector<RequestLine> lines;
  const uint64_t first = side.header().requests.slowIdFirst.load();
  for (uint32_t workerIndex = 0; workerIndex < WORKER_INDEXES_MAX; workerIndex++) {
    if (!side.isUsed(workerIndex)) continue;
    const auto& ring = side.notebook(workerIndex).requests.slow;
    ring.read(0, ring.ended.load(), [&](const RequestLine& line) {
      if (line.id >= first) lines.push_back(line);
    });
  }
  std::sort(lines.begin(), lines.end(), [](const RequestLine& a, const RequestLine& b) { return a.id > b.id; });
  return lines;
}

}  // namespace henge
