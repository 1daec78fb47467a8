// Puts frames into connections' outboxes, and queues the connections that have some. Each is in the queue at most once.
#pragma once

#include <functional>
#include <unordered_set>

#include "../../commands/executor.h"
#include "connection.h"

namespace henge {

class Outboxes final : public LinkOutlet, public Askers {
 public:
  explicit Outboxes(ConnectionTable& connections) : connections_(connections) {}

  // The connection's outbox, to which the caller appends whole frames; nullptr if the connection is gone.
  std::string* of(int32_t connection);
  // Calls send(connection, frames) for every connection whose outbox is filled, and empties it. With `mayGather`, a
  // Redis subscriber's few messages stay for a later call.
  void take(const std::function<void(int32_t, std::string_view)>& send, bool mayGather);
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
  size_t keptBytesOf(Connection& client);
  template <typename Append>
  size_t sendOnLink(int32_t connection, Append append);

  ConnectionTable& connections_;
  std::vector<int32_t> numbers_;
  std::unordered_set<int32_t> keepers_;  // subscribers that keep their outbox's memory until trim()
};

}  // namespace henge
