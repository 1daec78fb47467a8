#include "walk_jobs.h"

#include <algorithm>
#include <array>

#include "cluster_scan.h"
#include "databases.h"
#include "scan_options.h"
#include "slot_flush.h"
#include "walk_steps.h"

namespace henge::redis {

namespace {

// KEYS, and the steps of SCAN.
class Listing : public ClusterScan {
 public:
  using ClusterScan::ClusterScan;
  size_t bytes() const override { return ClusterScan::bytes() + keys_.size(); }

 protected:
  void add(std::string_view key) override {
    Results(&keys_).bytes(key);
    count_++;
  }
  void mark() override { marked_ = {keys_.size(), count_}; }
  void goBack() override {
    keys_.resize(marked_.first);
    count_ = marked_.second;
  }
  bool isDone() override { return isAtEnd() || keys_.size() > RESULT_BYTES_MAX; }
  void finish() override {
    if (keys_.size() > RESULT_BYTES_MAX) return Results(&result).error(Error::LONG_RESULT);
    giveKeys();
  }
  // Ends the result with the keys, without a copy of them.
  void giveKeys() {
    Results(&result).array(count_);
    keys_.insert(0, result);
    result = std::exchange(keys_, {});
  }

  std::string keys_;
  size_t count_ = 0;

 private:
  std::pair<size_t, size_t> marked_;
};

class Scan final : public Listing {
 public:
  Scan(const Call& call, const Wanted& wanted, uint64_t position)
      : Listing(call, wanted, position), countWanted_(wanted.keysPerStep) {}

 private:
  // A reply may be empty, but clients of a small database expect its keys at once.
  static constexpr uint32_t STEPS_MAX = 16;

  bool isDone() override { return isAtEnd() || count_ > countWanted_ || steps_ > STEPS_MAX; }
  void finish() override {
    Results results(&result);
    results.array(2);
    results.bytes(std::to_string(isAtEnd() ? 0 : position_));
    giveKeys();
  }

  const uint64_t countWanted_;
};

// One of the first keys from a random slot on.
class RandomKey final : public ClusterScan {
 public:
  RandomKey(const Call& call, uint64_t random)
      : ClusterScan(call, {call.client.database, "*", "", false, 1}, positionOf(random % call.node.routes.slotCount())),
        random_(random) {}

 private:
  void add(std::string_view key) override {
    if (splitmix(&random_) % ++count_ == 0) key_ = key;
  }
  bool isDone() override {
    if (isAtEnd() && !std::exchange(hasWrapped_, true)) position_ = 0;
    return count_ > 0 || isAtEnd();
  }
  void finish() override {
    if (count_ > 0) Results(&result).bytes(key_);
    else Results(&result).nil();
  }

  uint64_t random_;
  uint64_t count_ = 0;
  std::string key_;
  bool hasWrapped_ = false;
};

// DBSIZE.
class Counting : public ClusterScan {
 public:
  Counting(const Call& call, int database) : ClusterScan(call, {database, "*", "", true, UINT32_MAX}, 0) {}

 protected:
  struct Count {
    uint64_t keys = 0;
    uint64_t expiring = 0;
  };

  void add(std::string_view key) override {
    if (key.size() != 2) return;
    Count& count = counts_[static_cast<uint8_t>(key[0]) % counts_.size()];
    count.keys++;
    if (key[1] != 0) count.expiring++;
  }
  void mark() override { marked_ = counts_; }
  void goBack() override { counts_ = marked_; }
  void finish() override {
    uint64_t keys = 0;
    for (const Count& count : counts_) keys += count.keys;
    Results(&result).count(keys);
  }

  std::array<Count, DATABASES> counts_;
  std::array<Count, DATABASES> marked_;
};

// Clients send INFO whenever they connect, so it must be quick and must not wait for a leader. It counts a few
// thousand keys on each node, and estimates the rest by the share of the slots that these were in.
class Census final : public Counting {
 public:
  Census(const Call& call, std::string text) : Counting(call, -1), text_(std::move(text)) {}
  size_t bytes() const override { return text_.size() + sizeof *this; }

 private:
  static constexpr uint32_t STEPS_MAX = 8;

  bool isDone() override { return isAtEnd() || steps_ > STEPS_MAX; }
  bool givesUp(uint32_t) override {
    finish();
    return true;
  }
  void finish() override {
    const uint64_t slots = slotAt(position_);
    const auto& counts = position_ == positionOf(slots) ? counts_ : marked_;
    for (size_t i = 0; i < counts.size() && slots > 0; i++) {
      if (counts[i].keys == 0) continue;
      text_ += "db" + std::to_string(i) + ":keys=" + std::to_string(counts[i].keys * slotCount() / slots) +
               ",expires=" + std::to_string(counts[i].expiring * slotCount() / slots) + ",avg_ttl=0\r\n";
    }
    Results(&result).text(text_);
  }

  std::string text_;
};

// Asks one node to mark the keys as deleted in the whole cluster, and then drives the sweeps of all nodes. If this node
// has no slots, it marks nothing, and asks all others to.
class Flush final : public Job {
 public:
  Flush(Routes& routes, int database) : routes_(routes), database_(std::to_string(database)) {}

  void next(std::vector<Task>* tasks) override {
    if (!result.empty()) return;
    if (walks_.empty()) walks_.push_back({routes_.self()});
    asked_.clear();
    for (size_t i = 0; i < walks_.size(); i++) {
      if (walks_[i].isDone) continue;
      const std::string numbers[] = {std::to_string(walks_[i].cursor), std::to_string(walks_[i].horizon)};
      // A step may be repeated, so it does not count as a write.
      Task& task = tasks->emplace_back();
      task.node = walks_[i].node;
      appendWords(&task.commands, {".clear", database_, numbers[0], numbers[1]});
      asked_.push_back(i);
    }
    if (!asked_.empty()) return;
    if (hasOtherBegun_ || isMarked_) Results(&result).ok();
    else fail();
  }

  void take(size_t index, bool, std::string_view results) override {
    Walk& walk = walks_[asked_[index]];
    Part parts[4];
    const bool isAway = results.empty();
    const auto takeOne = [&results](Part& part) { return takePart(&results, &part); };
    walk.isDone = !std::all_of(std::begin(parts), std::end(parts), takeOne);
    // A node that has the mark sweeps by itself.
    if (walk.isDone && !isAway && !isMarked_) fail();
    if (walk.isDone) return;
    const bool isFirst = walk.horizon == 0;
    walk.cursor = parts[1].number;
    walk.horizon = parts[2].number;
    walk.isDone = walk.cursor == 0;
    if (!isFirst) return;
    if (asked_[index] == 0) addOthers();
    else hasOtherBegun_ = true;
  }

 private:
  struct Walk {
    uint16_t node = 0;
    int64_t cursor = 0;
    int64_t horizon = 0;
    bool isDone = false;
  };

  void addOthers() {
    const Walk own = walks_[0];
    isMarked_ = own.horizon == protocol::Horizon::ALL_MARKED;
    for (const uint16_t node : routes_.nodes()) {
      if (node != own.node) walks_.push_back(isMarked_ ? Walk{node, own.cursor, own.horizon} : Walk{node});
    }
  }

  void fail() { result = errorOf("ERR A node could not be cleared, and the command may have been applied in part"); }

  Routes& routes_;
  const std::string database_;
  std::vector<Walk> walks_;    // this node's first
  std::vector<size_t> asked_;  // the walk of each task
  bool isMarked_ = false;      // on all nodes, by this node's first step
  bool hasOtherBegun_ = false;
};

}  // namespace

void planScan(Call& call) {
  uint64_t position = 0;
  if (!readCursor(call.words[1], &position)) return call.error("ERR invalid cursor");
  const std::optional<ScanOptions> options = readScanOptions(call.words, call.results());
  if (!options) return;
  SlotMap::Visits& visits = call.client.visits;
  if (call.client.isOfCluster && position == 0)
    visits.previousScan = std::exchange(visits.scan, call.node.slotMap.number());
  const ClusterScan::Wanted wanted{call.client.database, std::string(options->pattern), options->type, false,
                                   static_cast<uint64_t>(options->count), visits.previousScan};
  call.plan.job = std::make_unique<Scan>(call, wanted, position);
}

void planKeys(Call& call) {
  if (call.words[1].size() > PATTERN_BYTES_MAX) return call.error(Error::LONG_PATTERN);
  const ClusterScan::Wanted wanted{call.client.database, std::string(call.words[1]), "", false, UINT32_MAX};
  call.plan.job = std::make_unique<Listing>(call, wanted, 0);
}

void planDbSize(Call& call) { call.plan.job = std::make_unique<Counting>(call, call.client.database); }

void planRandomKey(Call& call) { call.plan.job = std::make_unique<RandomKey>(call, splitmix(&call.node.random)); }

void planCensus(Call& call, std::string text) {
  const Rights* rights = call.client.rights.get();
  if (rights != nullptr && !rights->has(protocol::UserRole::READ)) call.results().text(text);
  else call.plan.job = std::make_unique<Census>(call, std::move(text));
}

void planFlush(Call& call) {
  const Words& words = call.words;
  const Rights* rights = call.client.rights.get();
  if (rights != nullptr && !rights->coverKey("")) return call.error(Error::NO_PERMISSION);
  const bool hasMode = words.size() == 2 && (isWord(words[1], "sync") || isWord(words[1], "async"));
  if (words.size() > 1 && !hasMode) return call.error(Error::SYNTAX);
  const int database = isWord(words[0], "flushall") ? -1 : call.client.database;
  call.plan.job = std::make_unique<Flush>(call.node.routes, database);
  if (call.client.isOfCluster) call.plan.job = flushOwnSlots(call, database, std::move(call.plan.job));
}

}  // namespace henge::redis
