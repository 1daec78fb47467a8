// The keys of one slot as the commands of a task see them: copies of what was read, with the task's own changes.
// Nothing reaches the store before changes() is committed (commits.h).
//
// If the store refuses a read, the key looks absent, and the caller discards the task's results.
#pragma once

#include <deque>
#include <unordered_map>

#include "../worker.h"
#include "results.h"
#include "values.h"

namespace henge::redis {

struct Held {
  Type type = Type::NONE;
  uint8_t encoding = 0;
  uint64_t expiresAt = 0;  // 0: never
  bool isProtected = false;
  std::string bytes;  // after load(): a string as Redis clients see it, or the fields of a hash
  size_t fields = 0;

  bool exists() const { return type != Type::NONE; }
};

class Transaction {
 public:
  // Bounds the time that a task keeps its worker from other requests, to about a fifth of a second. A step is a field
  // of a hash, or 64 bytes that are copied.
  static constexpr uint64_t STEPS_MAX = 50'000'000;

  Transaction(Worker& worker, uint16_t slot) : worker_(worker), slot_(slot) {}

  uint64_t nowMs() const { return worker_.store().chunkMs(); }
  size_t valueBytesMax() const { return worker_.view().valueBytesMax; }
  // Whether reads count as hits and misses.
  void countReads(bool isCounted) { isCounted_ = isCounted; }

  // The key without its value, and with it. Keys must outlive the transaction.
  const Held& peek(std::string_view key) { return read(key, false).held; }
  const Held& load(std::string_view key) { return read(key, true).held; }
  // The version of the key before this transaction. The commit fails after any write to it.
  std::string watch(std::string_view key);

  // A new value, whatever the key had. One that has expired already deletes the key.
  void put(std::string_view key, Held held);
  // For a change of the value, which keeps expiry and protection. The caller sets type and encoding.
  Held& edit(std::string_view key);
  // The key must exist.
  void expire(std::string_view key, uint64_t expiresAt);
  void remove(std::string_view key);

  // False: the task takes too long, and its commands should stop.
  bool spend(uint64_t steps);
  void spendBytes(size_t bytes) { spend(bytes / 64); }
  // Counts bytes that the task holds from now on.
  void grow(size_t bytes);
  uint64_t steps() const { return steps_; }

  // OK, or why the results are void. REFUSED: error() says why. EXISTS: a watched key has changed.
  protocol::Status status() const { return status_; }
  std::string_view error() const { return error_; }
  void fail(std::string_view error);
  void abort() { status_ = status_ == protocol::Status::OK ? protocol::Status::EXISTS : status_; }
  // Empty: the task is done without a commit. Valid while the transaction lives.
  std::vector<Change> changes();

 private:
  struct Key {
    Operation operation;  // its opcode is the change so far
    Held held;
    std::optional<Seen> seen;
    bool isKnown = false;   // `held` is valid, but for its bytes
    bool isLoaded = false;  // with its bytes
    bool isWatched = false;
  };

  Key& find(std::string_view key);
  Key& read(std::string_view key, bool wantsValue);
  void fetch(Key* key, bool wantsValue);

  Worker& worker_;
  const uint16_t slot_;
  std::deque<Key> keys_;
  std::unordered_map<std::string_view, Key*> byName_;  // all but the first: most tasks have one key
  protocol::Status status_ = protocol::Status::OK;
  std::string_view error_;
  uint64_t steps_ = 0;
  size_t loadedBytes_ = 0;
  bool isCounted_ = false;
};

}  // namespace henge::redis
