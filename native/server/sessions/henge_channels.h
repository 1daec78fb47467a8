// Runs PUBLISH, LISTEN and UNLISTEN, and sends messages to the clients of Henge's protocol.
#pragma once

#include "../../protocol/henge/encoder.h"
#include "../channels/channels.h"
#include "../connections/time_slice.h"

namespace henge {

class HengeChannels final : private Audience {
 public:
  // A client's LISTENs that may wait for their responses.
  static constexpr size_t LISTENS_MAX = 1'024;

  HengeChannels(TimeSlice& slice, Channels& channels, Outboxes& outboxes, const View& view)
      : slice_(slice), channels_(channels), outboxes_(outboxes), view_(view) {}

  // Runs a request of the time slice's connection. False: it must wait, and the time slice ends.
  bool run(const Request& request, const Operation& operation, bool hasExpired);

 private:
  bool publish(const Request& request, const Operation& operation, bool hasExpired);
  void listen(const Request& request, TopicKind kind, std::string_view name);
  void respondNow(const Request& request, protocol::Status status) {
    slice_.out += encodeStatus(slice_.out, request.id, status);
  }

  void deliver(Connection& client, const Delivery& delivery) override;
  size_t unreadBytes(const Connection& client) const override { return client.outbox.size() + client.unsent.bytes(); }
  void reportGap(Connection& client) override;
  void reportOverflow(Connection&) override {}
  void respond(Connection& client, uint64_t ticket, const ChannelResult& result) override;

  TimeSlice& slice_;
  Channels& channels_;
  Outboxes& outboxes_;
  const View& view_;
  std::string head_;  // of the delivery with `serial_`: its frame up to the value
  uint64_t serial_ = 0;
};

}  // namespace henge
