#include "outboxes.h"

#include <cassert>

#include "../protocol/henge/encoder.h"
#include "../protocol/peer/requests.h"

namespace henge {

namespace {

// The memory of an empty outbox is not counted, and there may be thousands of clients.
constexpr size_t CLIENT_KEPT_BYTES_MAX = 4096;

}  // namespace

std::string* Outboxes::of(int32_t number) {
  Connection* connection = connections_.find(number);
  if (connection == nullptr) return nullptr;
  if (!connection->isOwed) numbers_.push_back(number);
  connection->isOwed = true;
  return connection->outbox.bytes();
}

void Outboxes::take(const std::function<void(int32_t, std::string_view)>& send) {
  for (const int32_t number : std::exchange(numbers_, {})) {
    Connection* connection = connections_.find(number);
    if (connection == nullptr) continue;
    connection->isOwed = false;
    send(number, connection->outbox.view());
    if (connection->isOfNode()) connection->outbox.clear();
    else connection->outbox.clear(CLIENT_KEPT_BYTES_MAX);
    connections_.count(*connection);
  }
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

void Outboxes::answer(const Asker& asker, const Operation& operation, const Answer& answer, std::string_view value) {
  if (std::string* outbox = of(asker.connection)) appendAnswer(outbox, asker.requestId, operation, answer, value);
}

}  // namespace henge
