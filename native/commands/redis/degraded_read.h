// A batch of one slot's reads whose leader has failed. The forwarder fetches the keys from the other copies, keeps the
// newest version of each, and runs the tasks itself on these items. So every command works alike, and replicas need
// only the GET that Henge's client sends them.
//
// This class keeps the books; server/sessions/degraded_reads.h sends the requests.
#pragma once

#include <map>

#include "../read_quorum.h"
#include "../window.h"
#include "job.h"
#include "transaction.h"

namespace henge::redis {

// Whether replicas can serve a task's commands. The steps of WATCH, RENAME and COPY lead to writes, so they cannot.
bool isPlainRead(std::string_view commands);

class DegradedRead {
 public:
  enum class State : uint8_t { FETCHING, FETCHED, TOO_FEW_COPIES, TOO_LARGE };
  struct Question {
    uint32_t key = 0;   // its index
    uint32_t rank = 0;  // of the copy
  };
  struct Copy {
    ItemCopy item;
    uint32_t epoch = 0;
    bool isInSync = false;
  };

  // All tasks of the batch are plain reads. It keeps the first ones, up to a limit of keys.
  DegradedRead(Batch batch, const ReadQuorum& quorum, ReadQuorum::Ranks reachable);

  State state() const { return state_; }
  const Batch& batch() const { return batch_; }
  const ReadQuorum& quorum() const { return quorum_; }
  std::shared_ptr<const FetchedItems> items() const { return items_; }
  size_t bytes() const { return bytes_; }

  // False also while enough keys are under way.
  bool hasKeyToAsk() const;
  uint32_t takeKey() { return taken_++; }
  std::string_view nameOf(uint32_t key) const { return keys_[key].item->first; }
  bool awaits(Question question) const;
  // None: the copy could not serve the read.
  void hear(Question question, std::optional<Copy> copy);

 private:
  struct Key {
    FetchedItems::value_type* item = nullptr;
    ReadQuorum::Ranks awaited = 0;
    ReadQuorum::Ranks responded = 0;
    ReadQuorum::Ranks inSync = 0;
  };

  Batch batch_;
  ReadQuorum quorum_;
  std::shared_ptr<FetchedItems> items_ = std::make_shared<FetchedItems>();
  std::vector<Key> keys_;
  uint32_t taken_ = 0;
  uint32_t fetched_ = 0;
  size_t bytes_ = 0;
  Window window_;
  State state_ = State::FETCHING;
};

// Those of one connection.
struct OpenDegradedReads {
  std::map<uint32_t, DegradedRead> byNumber;
  uint32_t lastNumber = 0;
  size_t bytes = 0;
};

}  // namespace henge::redis
