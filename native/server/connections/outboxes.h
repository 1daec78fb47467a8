// Puts frames into connections' outboxes, and queues the connections that have some. Each is in the queue at most once.
#pragma once

#include <functional>
#include <unordered_set>

#include "../../commands/executor.h"
#include "connection.h"

namespace henge {

class Outboxes final : public LinkOutlet, public Askers {
 public:
  // The frames that may stay in their outboxes for a later take().
  struct Gathered {
    bool messages = false;   // a Redis subscriber's few ones
    bool responses = false;  // to a part of a client's batch of writes (gathering.h)
  };

  Outboxes(ConnectionTable& connections, const Clock& clock) : connections_(connections), clock_(clock) {}

  // The connection's outbox, to which the caller appends whole frames; nullptr if the connection is gone.
  std::string* of(int32_t connection);
  // Calls send(connection, frames) for every connection whose outbox is filled, and empties it.
  void take(const std::function<void(int32_t, std::string_view)>& send, Gathered gathered);
  // The time until gathered responses must be sent; UINT64_MAX: there are none.
  uint64_t idleNs(uint64_t nowNs) const { return dueNs_ == UINT64_MAX ? dueNs_ : dueNs_ - std::min(dueNs_, nowNs); }
  // The ticket of a client's write that runs now. Writes that leave for the replicas together are one batch.
  uint64_t batch() const { return batch_; }
  // Frees the memory that the empty outboxes of subscribers have kept.
  void trim();

  size_t sendWrite(int32_t connection, uint32_t id, const Written& written) override;
  size_t sendQuery(int32_t connection, uint32_t id, const Question& question) override;
  size_t sendUses(int32_t connection, uint32_t id, std::string_view uses) override;
  size_t sendRound(int32_t connection, uint32_t id, const ClearRound& round) override;
  size_t sendMarks(int32_t connection, uint32_t id, const MarksFrame& frame) override;
  void respond(const Asker& asker, const Operation& operation, const OperationResult& result,
               std::string_view value) override;

  // Is told of each response that had to wait.
  std::function<void(const Asker&, const Operation&, protocol::Status)> onResponse;

 private:
  bool holds(Connection& connection, Gathered gathered);
  size_t keptBytesOf(Connection& client);
  template <typename Append>
  size_t sendOnLink(int32_t connection, Append append);

  ConnectionTable& connections_;
  const Clock& clock_;
  std::vector<int32_t> numbers_;
  uint64_t batch_ = 1;
  uint64_t dueNs_ = UINT64_MAX;
  std::unordered_set<int32_t> keepers_;  // subscribers that keep their outbox's memory until trim()
};

}  // namespace henge
