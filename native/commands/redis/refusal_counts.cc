#include "refusal_counts.h"

#include <map>
#include <tuple>

#include "../../store/usage/side_memory.h"
#include "call.h"
#include "refusal_reasons.h"

namespace henge::redis {

namespace {

using Row = RefusalTable::Row;

constexpr size_t CLIENT_BYTES_MAX = sizeof Row::client.bytes;
// A long name leaves this much to the library.
constexpr size_t LIBRARY_BYTES_MIN = 16;
// The other rows of the totals count, for each reason, the commands that found no row.
constexpr size_t NAMED_ROWS = RefusalTable::ROWS - std::size(REFUSAL_REASONS);

struct Subject {
  uint8_t reason;
  std::string_view command;
  std::string_view client = {};
  std::string_view address = {};

  bool isOf(const Row& row) const {
    return row.reason == reason && row.command.view() == command && row.client.view() == client &&
           row.address.view() == address;
  }
};

// The subject's row, or else a free one; nullptr: there is neither.
Row* findRow(Row* rows, size_t count, const Subject& subject) {
  for (Row* row = rows; row != rows + count; row++) {
    if (row->count.load(std::memory_order_relaxed) == 0 || subject.isOf(*row)) return row;
  }
  return nullptr;
}

void countIn(Row& row, const Subject& subject, uint64_t atMs) {
  if (!subject.isOf(row)) {
    row.count.store(0, std::memory_order_relaxed);
    std::atomic_thread_fence(std::memory_order_release);
    row.reason = subject.reason;
    row.command.set(subject.command);
    row.client.set(subject.client);
    row.address.set(subject.address);
  }
  row.lastAtMs = atMs;
  row.count.store(row.count.load(std::memory_order_relaxed) + 1, std::memory_order_release);
}

// Nothing: the row is free, or was given to another subject meanwhile.
std::optional<RefusalCount> read(const Row& row, uint64_t atMs) {
  const uint64_t count = row.count.load(std::memory_order_acquire);
  const uint8_t reason = row.reason;
  if (count == 0 || reason >= std::size(REFUSAL_REASONS)) return std::nullopt;
  RefusalCount copy{REFUSAL_REASONS[reason], std::string(row.command.view()), std::string(row.client.view()),
                    std::string(row.address.view()), count, atMs - std::min(atMs, uint64_t{row.lastAtMs})};
  std::atomic_thread_fence(std::memory_order_acquire);
  if (row.count.load(std::memory_order_relaxed) < count) return std::nullopt;
  return copy;
}

}  // namespace

void noteRefusal(Worker& worker, std::string_view command, std::string_view error, std::string_view client,
                 std::string_view address) {
  const std::optional<Refusal> refusal = classifyError(command, error);
  if (!refusal) return;
  RefusalTable& table = worker.store().side().notebook(worker.store().workerIndex()).refusals;
  const uint64_t atMs = nowMs(worker.view());
  Subject subject{static_cast<uint8_t>(refusal->reason), refusal->command};
  Row* total = findRow(table.totals, NAMED_ROWS, subject);
  if (total == nullptr) {
    total = &table.totals[NAMED_ROWS + subject.reason];
    subject.command = OTHER_COMMAND;
  }
  countIn(*total, subject, atMs);

  subject.client = client.substr(0, CLIENT_BYTES_MAX);
  subject.address = address.substr(0, sizeof Row::address.bytes);
  Row* recent = findRow(table.recent, RefusalTable::ROWS, subject);
  const auto isOlder = [](const Row& one, const Row& other) { return one.lastAtMs < other.lastAtMs; };
  if (recent == nullptr) recent = std::min_element(std::begin(table.recent), std::end(table.recent), isOlder);
  countIn(*recent, subject, atMs);
}

std::string labelOf(const Client& client) {
  if (client.libraryName.empty()) return client.name;
  const std::string library = client.libraryName + (client.libraryVersion.empty() ? "" : " ") + client.libraryVersion;
  constexpr size_t ROOM = CLIENT_BYTES_MAX - std::string_view(" ()").size();
  const std::string name = client.name.substr(0, ROOM - std::min(library.size(), LIBRARY_BYTES_MIN));
  return name + (name.empty() ? "(" : " (") + library.substr(0, ROOM - name.size()) + ")";
}

std::vector<RefusalCount> refusalCounts(const View& view, bool isByClient) {
  const uint64_t atMs = nowMs(view);
  std::vector<RefusalCount> sums;
  std::map<std::tuple<std::string_view, std::string, std::string, std::string>, size_t> indexes;
  for (uint32_t workerIndex = 0; workerIndex < WORKER_INDEXES_MAX; workerIndex++) {
    if (!view.side->isUsed(workerIndex)) continue;
    const RefusalTable& table = view.side->notebook(workerIndex).refusals;
    // Reading all of an unused table would take its pages from the system.
    if (table.totals[0].count.load() == 0) continue;
    for (const Row& row : isByClient ? table.recent : table.totals) {
      const std::optional<RefusalCount> one = read(row, atMs);
      if (!one) continue;
      const auto [at, isNew] = indexes.try_emplace({one->reason, one->command, one->client, one->address}, sums.size());
      if (isNew) sums.push_back(*one);
      else sums[at->second].count += one->count;
      sums[at->second].agoMs = std::min(sums[at->second].agoMs, one->agoMs);
    }
  }
  std::sort(sums.begin(), sums.end(), [](const auto& one, const auto& other) { return one.agoMs < other.agoMs; });
  return sums;
}

}  // namespace henge::redis
