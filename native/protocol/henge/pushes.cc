#include "pushes.h"

#include "../../store/bytes.h"

namespace henge {

namespace {

struct Head {
  uint32_t id = 0;
  uint8_t hints = 0;
  uint8_t encoding = protocol::Encoding::BYTES;
};

void append(std::string* to, const Head& head, std::string_view extras, size_t valueBytes) {
  char bytes[protocol::RESPONSE_HEADER_BYTES];
  char* at = store(bytes, static_cast<uint32_t>(sizeof bytes - LENGTH_BYTES + extras.size() + valueBytes));
  at = store(at, static_cast<uint8_t>(protocol::Status::OK));
  at = store(store(at, head.hints), head.encoding);
  store(store(at, static_cast<uint8_t>(extras.size())), head.id);
  to->append(bytes, sizeof bytes).append(extras);
}

}  // namespace

void appendMessageHead(std::string* to, const MessageHead& head) {
  char extras[protocol::MESSAGE_BYTES];
  store(store(store(extras, head.origin), head.number), static_cast<uint16_t>(head.channel.size()));
  append(to, {0, 0, head.encoding}, {extras, sizeof extras}, head.channel.size() + head.valueBytes);
  to->append(head.channel);
}

void appendGap(std::string* to) {
  const char extras[protocol::GAP_BYTES] = {};
  append(to, {}, {extras, sizeof extras}, 0);
}

void appendListened(std::string* to, uint32_t id, bool isInDoubt) {
  append(to, {id, isInDoubt ? protocol::Hint::DEGRADED : uint8_t{0}}, {}, 0);
}

}  // namespace henge
