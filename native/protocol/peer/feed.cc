#include "feed.h"

#include "../../store/bytes.h"

namespace henge {

void appendFeedFrame(std::string* to, const FeedFrame& frame) {
  char head[FeedFrame::HEAD_BYTES];
  char* at = store(head, static_cast<uint32_t>(sizeof head - LENGTH_BYTES + frame.name.size() + frame.value.size()));
  at = store(at, static_cast<uint8_t>(frame.type));
  at = store(at, frame.detail);
  at = store(at, static_cast<uint16_t>(frame.name.size()));
  store(store(store(at, frame.id), frame.origin), frame.number);
  to->append(head, sizeof head).append(frame.name).append(frame.value);
}

bool parseFeedFrame(std::string_view bytes, FeedFrame* frame, size_t* frameBytes) {
  *frameBytes = 0;
  if (bytes.size() < LENGTH_BYTES) return true;
  const size_t size = LENGTH_BYTES + size_t{load<uint32_t>(bytes.data())};
  if (size < FeedFrame::HEAD_BYTES || size > feedFrameBytesMax()) return false;
  if (bytes.size() < size) return true;
  const char* const at = bytes.data();
  const size_t nameBytes = load<uint16_t>(at + 6);
  if (FeedFrame::HEAD_BYTES + nameBytes > size) return false;
  const std::string_view body = bytes.substr(FeedFrame::HEAD_BYTES, size - FeedFrame::HEAD_BYTES);
  *frame = {static_cast<FeedFrame::Type>(load<uint8_t>(at + 4)),
            load<uint8_t>(at + 5),
            load<uint64_t>(at + 8),
            body.substr(0, nameBytes),
            body.substr(nameBytes),
            load<uint64_t>(at + 16),
            load<uint64_t>(at + 24)};
  *frameBytes = size;
  return true;
}

size_t feedFrameBytesMax() {
  return FeedFrame::HEAD_BYTES + protocol::Limit::KEY_BYTES_MAX + protocol::Limit::VALUE_BYTES_MAX;
}

}  // namespace henge
