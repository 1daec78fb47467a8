// What both ends of a feed need: sending frames, closing the connection, and noticing silence.
#pragma once

#include "../../protocol/peer/feed.h"
#include "../connections/outboxes.h"

namespace henge {

// One end of a feed.
struct FeedEnd {
  int32_t connection = -1;
  uint64_t heardAtMs = 0;
  uint64_t pingedAtMs = 0;
};

class Feeds {
 public:
  // An engine at rest wakes up twice a second, and then always pings.
  static constexpr uint64_t PING_MS = 400;
  // A source responds to publishers without a sink that has been silent for so long.
  static constexpr uint64_t SINK_SILENCE_MS = 3'000;
  // The sink has given the feed up by then. Otherwise it could read a message after one that was published later.
  static constexpr uint64_t SOURCE_SILENCE_MS = 2'400;

  Feeds(ConnectionTable& connections, Outboxes& outboxes) : connections_(connections), outboxes_(outboxes) {}

  void send(int32_t connection, const FeedFrame& frame) {
    if (std::string* outbox = outboxes_.of(connection)) appendFeedFrame(outbox, frame);
  }
  // No further frame of the connection is run.
  void close(int32_t number) {
    Connection* connection = connections_.find(number);
    if (connection == nullptr) return;
    connection->state = Connection::State::BROKEN;
    connections_.resume(*connection);
  }
  // Pings if it is time. False: the other end has been silent for too long.
  bool keepAlive(FeedEnd& end, uint64_t silenceMsMax) {
    if (nowMs > end.heardAtMs + silenceMsMax) return false;
    if (nowMs < end.pingedAtMs + PING_MS) return true;
    end.pingedAtMs = nowMs;
    send(end.connection, {});
    return true;
  }

  uint64_t nowMs = 0;  // as of the last call of Channels

 private:
  ConnectionTable& connections_;
  Outboxes& outboxes_;
};

}  // namespace henge
