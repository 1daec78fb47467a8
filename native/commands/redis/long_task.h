// A task that is too much for one quantum. It belongs to the connection that brought it, runs in that connection's
// quanta, and counts as its memory. It changes nothing before its commit, so it can be dropped or begun anew at any
// pause.
#pragma once

#include <list>
#include <optional>

#include "table.h"

namespace henge::redis {

// One run of a task's commands, up to the commit.
struct Attempt {
  Attempt(Worker& worker, uint16_t slot, Budget& budget, std::string_view commands)
      : keys(worker, slot, budget), rest(commands) {}

  Transaction keys;
  std::string_view rest;             // the commands that have not begun
  const Command* command = nullptr;  // the last one that has
  Timed timed = Timed::GET;
};

// The connection that waits for a batch, and its name for that batch.
struct Origin {
  int32_t connection = -1;
  uint64_t ticket = 0;
  uint32_t flow = 0;  // as in Asker
};

struct LongTask {
  // Attempts with pauses. Other clients can change the keys in each pause, so further attempts get a long quantum.
  static constexpr uint32_t PAUSING_TRIES = 2;
  // Values and results above which only one task of a worker may grow at a time.
  static constexpr size_t SMALL_BYTES_MAX = 2 * 1024 * 1024;

  size_t workingBytes() const {
    return outcomes.size() + words.capacity() * sizeof(std::string_view) + (attempt ? attempt->keys.bytes() : 0);
  }
  size_t bytes() const { return sizeof *this + commands.size() + fetchedBytes + workingBytes(); }
  bool isLarge() const { return wasLarge || workingBytes() > SMALL_BYTES_MAX || tries >= PAUSING_TRIES; }
  // Frees its values and results. It begins anew when it goes on.
  void putAside() {
    wasLarge = isLarge();
    attempt.reset();
    Words().swap(words);
    std::string().swap(outcomes);
  }

  Origin origin;
  uint8_t level = 0;
  uint16_t slot = 0;
  std::string commands;
  std::shared_ptr<const FetchedItems> fetched;  // of a degraded read
  size_t fetchedBytes = 0;
  uint32_t tries = 0;  // that have failed
  bool wasLarge = false;
  std::optional<Attempt> attempt;
  Words words;  // of the attempt's command
  std::string outcomes;
};

// A connection's long tasks. Only the first one has begun.
using LongTasks = std::list<LongTask>;

inline size_t bytesOf(const LongTasks& tasks) {
  size_t bytes = 0;
  for (const LongTask& task : tasks) bytes += task.bytes();
  return bytes;
}

}  // namespace henge::redis
