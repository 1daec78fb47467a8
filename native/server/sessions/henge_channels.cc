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
      if (hasExpired) answerNow(request, Status::EXPIRED);
      else listen(request, kind(), operation.key);
      break;
    case ChannelOpcode::UNLISTEN:
      channels_.unsubscribe(*chunk_.connection, kind(), operation.key);
      // Through the outbox, so that it follows the subscription's last message.
      appendListened(outboxes_.of(chunk_.connection->number), request.id, false);
  }
  return true;
}

// A client sends a refused message again. So no later one may pass, or it would overtake that one.
bool HengeChannels::publish(const Request& request, const Operation& operation, bool hasExpired) {
  Connection& client = *chunk_.connection;
  if (operation.value.size() > view_.valueBytesUsual) {
    answerNow(request, Status::TOO_LARGE);
    return true;
  }
  const bool isRefused = hasExpired || client.publishing.isRefused;
  const Channels::Admission admission = isRefused ? Channels::Admission::CUT_OFF : channels_.admit(client);
  if (admission == Channels::Admission::WAIT) {
    chunk_.flags |= OutputFlag::WAIT;
    return false;
  }
  if (admission == Channels::Admission::CUT_OFF) {
    client.publishing.isRefused = true;
    answerNow(request, hasExpired ? Status::EXPIRED : Status::NOT_READY);
    return true;
  }
  const Message message{operation.key, operation.value, operation.encoding};
  if (const std::optional<uint64_t> reached = channels_.publish(client, *this, request.id, message))
    chunk_.out += encodeScan(chunk_.out, request.id, *reached, 0);
  return true;
}

void HengeChannels::listen(const Request& request, TopicKind kind, std::string_view name) {
  Connection& client = *chunk_.connection;
  if (client.listens >= LISTENS_MAX || !channels_.subscribe(client, *this, kind, name))
    return answerNow(request, Status::BUSY);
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

void HengeChannels::answer(Connection& client, uint64_t ticket, const ChannelResult& result) {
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
