#include "henge_channels.h"

#include "../../protocol/henge/pushes.h"

namespace henge {

namespace {

using protocol::ChannelOpcode;
using protocol::Status;

// A ticket is a request's id, with this bit if the request is a LISTEN.
constexpr uint64_t OF_LISTEN = uint64_t{1} << 32;

}  // namespace

bool HengeChannels::run(const Request& request, const Operation& operation, bool hasExpired) {
  const auto kind = [&request] {
    const bool isPrefix = static_cast<uint8_t>(request.extras[0]) == protocol::ListenKind::PREFIX;
    return isPrefix ? TopicKind::PREFIX : TopicKind::CHANNEL;
  };
  switch (static_cast<ChannelOpcode>(operation.opcode)) {
    case ChannelOpcode::PUBLISH:
      return publish(request, operation, hasExpired);
    case ChannelOpcode::LISTEN:
      if (hasExpired) respondNow(request, Status::EXPIRED);
      else listen(request, kind(), operation.key);
      break;
    case ChannelOpcode::UNLISTEN:
      channels_.unsubscribe(*slice_.connection, kind(), operation.key);
      // Through the outbox, so that it follows the subscription's last message.
      appendListened(outboxes_.of(slice_.connection->number), request.id, false);
  }
  return true;
}

// A client sends a refused message again. So no later one may pass, or it would overtake that one.
bool HengeChannels::publish(const Request& request, const Operation& operation, bool hasExpired) {
  Connection& client = *slice_.connection;
  if (operation.value.size() > view_.valueBytesUsual) {
    respondNow(request, Status::TOO_LARGE);
    return true;
  }
  const bool isRefused = hasExpired || client.publishing.isRefused;
  const Channels::Admission admission = isRefused ? Channels::Admission::CUT_OFF : channels_.admit(client);
  if (admission == Channels::Admission::WAIT) {
    slice_.flags |= OutputFlag::WAIT;
    return false;
  }
  if (admission == Channels::Admission::CUT_OFF) {
    client.publishing.isRefused = true;
    respondNow(request, hasExpired ? Status::EXPIRED : Status::NOT_READY);
    return true;
  }
  const Message message{operation.key, operation.value, operation.encoding};
  if (const std::optional<uint64_t> reached = channels_.publish(client, *this, request.id, message))
    slice_.out += encodeScan(slice_.out, request.id, *reached, 0);
  return true;
}

void HengeChannels::listen(const Request& request, TopicKind kind, std::string_view name) {
  Connection& client = *slice_.connection;
  if (client.listens >= LISTENS_MAX || !channels_.subscribe(client, *this, kind, name))
    return respondNow(request, Status::BUSY);
  client.listens++;
  channels_.sync(client, *this, OF_LISTEN | request.id);
}

void HengeChannels::deliver(Connection& client, const Delivery& delivery) {
  if (delivery.isRepeat) return;
  const Message& message = delivery.message;
  // Another node may take larger messages. A frame beyond the limit of the HELLO would break the client's connection.
  if (message.channel.size() + message.value.size() > size_t{view_.valueBytesMax} + protocol::Limit::KEY_BYTES_MAX)
    return reportGap(client);
  if (std::exchange(serial_, delivery.serial) != delivery.serial) {
    head_.clear();
    const MessageHead head{message.channel, message.value.size(), message.encoding, message.origin, message.number};
    appendMessageHead(&head_, head);
  }
  outboxes_.of(client.number)->append(head_).append(message.value);
}

void HengeChannels::reportGap(Connection& client) { appendGap(outboxes_.of(client.number)); }

void HengeChannels::respond(Connection& client, uint64_t ticket, const ChannelResult& result) {
  std::string* const outbox = outboxes_.of(client.number);
  const auto id = static_cast<uint32_t>(ticket);
  if ((ticket & OF_LISTEN) != 0) {
    client.listens--;
    return appendListened(outbox, id, result.isInDoubt);
  }
  char frame[SCAN_OVERHEAD_BYTES];
  outbox->append(frame, encodeScan(frame, id, result.count, 0));
}

}  // namespace henge
