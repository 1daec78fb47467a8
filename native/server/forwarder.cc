#include "forwarder.h"

#include <algorithm>

#include "../protocol/henge/encoder.h"
#include "../protocol/peer/requests.h"
#include "../protocol/peer/tasks.h"
#include "../store/bytes.h"

namespace henge {

using protocol::Status;

// A linear search will do: there are as many ways as other nodes.
template <typename Field>
Forwarder::Way* Forwarder::find(Field Way::*field, Field value) {
  const auto found = std::find_if(ways_.begin(), ways_.end(), [&](const Way& way) { return way.*field == value; });
  return found == ways_.end() ? nullptr : &*found;
}

bool Forwarder::up(int32_t connection, uint16_t node) {
  if (node == 0 || find(&Way::node, node) != nullptr) return false;
  Way& way = ways_.emplace_back();
  way.connection = connection;
  way.node = node;
  return true;
}

uint32_t Forwarder::begin(Way& way, const Awaited& awaited, uint64_t nowMs) {
  if (way.awaited.empty()) way.quietSinceMs = nowMs;
  if (++way.lastId == 0) way.lastId = 1;
  way.awaited.emplace(way.lastId, awaited);
  way.bytes += awaited.bytes;
  sent_++;
  return way.lastId;
}

Status Forwarder::relay(Connection& client, const Relayed& request, uint64_t nowMs) {
  Way* way = find(&Way::node, request.node);
  if (way == nullptr) return Status::NOT_READY;
  if (way->bytes >= BYTES_MAX) return Status::BUSY;
  const auto clientsId = load<uint32_t>(request.frame.data() + ID_AT);
  const size_t bytes = request.frame.size();
  const uint64_t overdueMs = nowMs + request.deadlineMs;
  const Awaited awaited{client.number, clientsId, overdueMs, bytes, request.slot, false, request.isWrite};
  const uint32_t id = begin(*way, awaited, nowMs);
  appendRelayed(outboxes_.of(way->connection), request.frame, id, request.flags, request.deadlineMs);
  client.forwarding.requests++;
  client.forwarding.bytes += bytes;
  relayed_++;
  return Status::OK;
}

bool Forwarder::sendTasks(int32_t client, uint64_t ticket, uint16_t node, uint8_t level, std::string_view batch,
                          uint64_t nowMs) {
  Way* way = find(&Way::node, node);
  if (way == nullptr || way->bytes >= BYTES_MAX) return false;
  const uint32_t id = begin(*way, {client, ticket, nowMs, batch.size(), 0, true, true}, nowMs);
  appendTasks(outboxes_.of(way->connection), id, level, batch);
  return true;
}

bool Forwarder::hear(int32_t connection, const Reply& reply, std::string_view frame, uint64_t nowMs) {
  Way* way = find(&Way::connection, connection);
  if (reply.id == 0 && (reply.hints & protocol::Hint::FAREWELL) != 0) close(connection, Status::NOT_READY);
  if (way == nullptr || reply.id == 0) return false;
  const auto found = way->awaited.find(reply.id);
  if (found == way->awaited.end()) return false;
  const Awaited awaited = found->second;
  way->awaited.erase(found);
  way->bytes -= awaited.bytes;
  way->quietSinceMs = nowMs;
  const auto status = static_cast<Status>(reply.status);
  const Connection* client = connections_.find(awaited.client);
  if (awaited.isBatch) {
    tasksEnded_(awaited.client, awaited.ticket, status, reply.value);
  } else if (status == Status::MOVED && client != nullptr && client->forwarding.target == 0) {
    routes_.turn(awaited.slot, way->node);
    fail(awaited, Status::NOT_READY);
  } else if (frame.size() > answerBytesMax_) {
    fail(awaited, Status::TOO_LARGE);  // the other node has a higher --max-value than this client was told
  } else if (std::string* outbox = end(awaited, frame.size())) {
    appendRelayedAnswer(outbox, frame, static_cast<uint32_t>(awaited.ticket));
  }
  return true;
}

void Forwarder::close(int32_t connection, Status ofWrites) {
  Way* found = find(&Way::connection, connection);
  if (found == nullptr) return;
  const Way way = std::move(*found);
  ways_.erase(ways_.begin() + (found - ways_.data()));
  std::vector<std::pair<uint32_t, Awaited>> open(way.awaited.begin(), way.awaited.end());
  // The oldest first, since clients repeat requests in the order of their refusals.
  const auto ageOf = [&way](uint32_t id) { return way.lastId - id; };
  std::sort(open.begin(), open.end(), [&](const auto& a, const auto& b) { return ageOf(a.first) > ageOf(b.first); });
  for (const auto& [id, awaited] : open) {
    const Status status = awaited.isWrite ? ofWrites : Status::NOT_READY;
    if (status == Status::IN_DOUBT) inDoubt_++;
    if (awaited.isBatch) tasksEnded_(awaited.client, awaited.ticket, status, {});
    else fail(awaited, status);
  }
}

void Forwarder::fail(const Awaited& awaited, Status status) {
  char frame[protocol::RESPONSE_HEADER_BYTES];
  encodeStatus(frame, static_cast<uint32_t>(awaited.ticket), status);
  if (std::string* outbox = end(awaited, sizeof frame)) outbox->append(frame, sizeof frame);
}

// Returns the outbox for the answer; nullptr: the client is gone.
std::string* Forwarder::end(const Awaited& awaited, size_t answerBytes) {
  relayed_--;
  Connection* client = connections_.find(awaited.client);
  if (client == nullptr) return nullptr;
  client->forwarding.requests--;
  client->forwarding.bytes -= awaited.bytes;
  client->forwarding.window.noteAnswer(answerBytes);
  if (client->isPaused || client->isFinished) connections_.resume(*client);
  return outboxes_.of(awaited.client);
}

// A probe is like a batch of a client that is gone.
void Forwarder::probe(uint64_t nowMs) {
  const auto isBatch = [](const auto& one) { return one.second.isBatch; };
  for (Way& way : ways_) {
    if (nowMs < way.quietSinceMs + PROBE_MS || way.awaited.count(way.probeId) != 0) continue;
    if (std::none_of(way.awaited.begin(), way.awaited.end(), isBatch)) continue;
    way.probeId = begin(way, {-1, 0, nowMs, 0, 0, true, false}, nowMs);
    sent_--;
    appendRequest(outboxes_.of(way.connection), way.probeId, protocol::Opcode::NOOP, protocol::Encoding::BYTES, {}, {},
                  {});
  }
}

std::vector<int32_t> Forwarder::silent(uint64_t nowMs) const {
  std::vector<int32_t> found;
  const auto isOverdue = [nowMs](const auto& one) { return one.second.overdueMs <= nowMs; };
  for (const Way& way : ways_) {
    const bool isSilent = nowMs >= way.quietSinceMs + SILENCE_MS_MAX;
    if (isSilent && std::any_of(way.awaited.begin(), way.awaited.end(), isOverdue)) found.push_back(way.connection);
  }
  return found;
}

}  // namespace henge
