#include "replies.h"

#include "../../store/bytes.h"

namespace henge {

bool parseReply(std::string_view bytes, size_t frameBytesMax, Reply* reply) {
  reply->frameBytes = 0;
  if (bytes.size() < LENGTH_BYTES) return true;
  const size_t frameBytes = LENGTH_BYTES + size_t{load<uint32_t>(bytes.data())};
  if (frameBytes < protocol::RESPONSE_HEADER_BYTES || frameBytes > frameBytesMax) return false;
  if (bytes.size() < frameBytes) return true;
  const size_t extrasBytes = load<uint8_t>(bytes.data() + 7);
  if (protocol::RESPONSE_HEADER_BYTES + extrasBytes > frameBytes) return false;
  reply->status = load<uint8_t>(bytes.data() + 4);
  reply->hints = load<uint8_t>(bytes.data() + FLAGS_AT);
  reply->id = load<uint32_t>(bytes.data() + 8);
  reply->extras = bytes.substr(protocol::RESPONSE_HEADER_BYTES, extrasBytes);
  reply->value = bytes.substr(0, frameBytes).substr(protocol::RESPONSE_HEADER_BYTES + extrasBytes);
  const bool isStale = reply->status == static_cast<uint8_t>(protocol::Status::STALE);
  reply->epoch = isStale && extrasBytes >= sizeof(uint32_t) ? load<uint32_t>(reply->extras.data()) : 0;
  reply->frameBytes = frameBytes;
  return true;
}

OperationResult parseCompared(std::string_view frame, std::string_view* value) {
  constexpr size_t ENCODING_AT = 6;
  Reply reply;
  if (!parseReply(frame, frame.size(), &reply) ||
      reply.extras.size() < protocol::META_BYTES + sizeof(OperationResult::epoch))
    return resultWith(protocol::Status::NOT_READY);
  OperationResult result = resultWith(static_cast<protocol::Status>(reply.status));
  result.hints = reply.hints;
  result.encoding = load<uint8_t>(frame.data() + ENCODING_AT);
  result.version = loadVersion(reply.extras.data());
  result.ttlMs = load<uint64_t>(reply.extras.data() + protocol::VERSION_BYTES);
  result.epoch = load<uint32_t>(reply.extras.data() + protocol::META_BYTES);
  *value = reply.value;
  return result;
}

}  // namespace henge
