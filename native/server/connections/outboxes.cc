#include "outboxes.h"

#include <cassert>

#include "../../protocol/henge/encoder.h"
#include "../../protocol/peer/requests.h"

namespace henge {

namespace {

// The memory of an empty outbox is not counted, and there may be thousands of clients.
constexpr size_t CLIENT_KEPT_BYTES_MAX = 4096;
// Busy subscribers fill their outboxes in every round, and new memory costs more than the copy. These may keep 32 MiB.
constexpr size_t KEEPER_BYTES_MAX = 128 * 1024;
constexpr size_t KEEPERS_MAX = 256;
// Bytes that are worth a write of their own.
constexpr size_t GATHERED_BYTES = 48 * 1024;

}  // namespace

std::string* Outboxes::of(int32_t number) {
  Connection* connection = connections_.find(number);
  if (connection == nullptr) return nullptr;
  if (!connection->isOwed) numbers_.push_back(number);
  connection->isOwed = true;
  connection->gathering.mayHold = false;
  return connection->outbox.bytes();
}

void Outboxes::take(const std::function<void(int32_t, std::string_view)>& send, Gathered gathered) {
  batch_++;
  dueNs_ = UINT64_MAX;
  for (const int32_t number : std::exchange(numbers_, {})) {
    Connection* connection = connections_.find(number);
    if (connection == nullptr) continue;
    if (holds(*connection, gathered)) {
      numbers_.push_back(number);
      connections_.count(*connection);
      continue;
    }
    connection->isOwed = false;
    connection->gathering.release();
    send(number, connection->outbox.view());
    if (connection->isOfNode()) connection->outbox.clear();
    else connection->outbox.clear(keptBytesOf(*connection));
    connections_.count(*connection);
  }
}

bool Outboxes::holds(Connection& connection, Gathered gathered) {
  if (connection.outbox.size() >= GATHERED_BYTES) return false;
  if (connection.redis != nullptr) return gathered.messages;
  if (!gathered.responses || !connection.gathering.mayHold || !connection.gathering.hold(clock_())) return false;
  dueNs_ = std::min(dueNs_, connection.gathering.heldUntilNs());
  return true;
}

size_t Outboxes::keptBytesOf(Connection& client) {
  const bool isBusy = client.subscribedBytes > 0 && client.outbox.bytes()->capacity() > CLIENT_KEPT_BYTES_MAX;
  if (!isBusy) return CLIENT_KEPT_BYTES_MAX;
  if (keepers_.size() < KEEPERS_MAX) keepers_.insert(client.number);
  return keepers_.count(client.number) != 0 ? KEEPER_BYTES_MAX : CLIENT_KEPT_BYTES_MAX;
}

void Outboxes::trim() {
  for (const int32_t number : keepers_) {
    Connection* connection = connections_.find(number);
    if (connection != nullptr && connection->outbox.isEmpty()) connection->outbox.clear(CLIENT_KEPT_BYTES_MAX);
  }
  keepers_.clear();
}

template <typename Append>
size_t Outboxes::sendOnLink(int32_t connection, Append append) {
  std::string* outbox = of(connection);
  assert(outbox != nullptr && "a link lives as long as its connection");
  const size_t before = outbox->size();
  append(outbox);
  return outbox->size() - before;
}

size_t Outboxes::sendWrite(int32_t connection, uint32_t id, const Written& written) {
  return sendOnLink(connection, [&](std::string* outbox) { appendReplicate(outbox, id, written); });
}

size_t Outboxes::sendQuery(int32_t connection, uint32_t id, const Question& question) {
  return sendOnLink(connection, [&](std::string* outbox) { appendQuery(outbox, id, question); });
}

size_t Outboxes::sendUses(int32_t connection, uint32_t id, std::string_view uses) {
  return sendOnLink(connection, [&](std::string* outbox) { appendUsed(outbox, id, uses); });
}

size_t Outboxes::sendRound(int32_t connection, uint32_t id, const ClearRound& round) {
  return sendOnLink(connection, [&](std::string* outbox) {
    appendRequest(outbox, id, protocol::Opcode::CLEAR_ROUND, 0, round.extras(), round.scope.prefix, {});
  });
}

size_t Outboxes::sendMarks(int32_t connection, uint32_t id, const MarksFrame& frame) {
  return sendOnLink(connection, [&](std::string* outbox) {
    appendRequest(outbox, id, protocol::Opcode::CLEAR_MARKS, 0, frame.extras, {}, frame.marks);
  });
}

void Outboxes::respond(const Asker& asker, const Operation& operation, const OperationResult& result,
                       std::string_view value) {
  if (onResponse) onResponse(asker, operation, result.status);
  Connection* connection = connections_.find(asker.connection);
  if (connection == nullptr) return;
  Gathering& gathering = connection->gathering;
  const bool mayHold =
      asker.ticket != NO_TICKET && gathering.endWrite(asker.ticket) && (!connection->isOwed || gathering.mayHold);
  appendResponse(of(asker.connection), asker.requestId, operation, result, value);
  gathering.mayHold = mayHold;
  gathering.beganNs = asker.beganNs;
}

}  // namespace henge
