#include "tasks.h"

#include "../../commands/buffers.h"
#include "../../store/bytes.h"
#include "../henge/encoder.h"
#include "requests.h"

namespace henge {

void appendTasks(std::string* to, uint32_t id, uint8_t level, std::string_view batch) {
  const auto extras = static_cast<char>(level);
  appendRequest(to, id, protocol::Opcode::TASKS, protocol::Encoding::BYTES, {&extras, 1}, {}, batch);
}

void appendOutcomes(std::string* to, uint32_t id, std::string* outcomes) {
  char head[protocol::RESPONSE_HEADER_BYTES];
  encodeStatus(head, id, protocol::Status::OK);
  store(head, static_cast<uint32_t>(load<uint32_t>(head) + outcomes->size()));
  to->append(head, sizeof head);
  if (outcomes->size() < std::max(LARGE_BYTES, to->size())) to->append(*outcomes);
  else *to = std::move(outcomes->insert(0, *to));
}

void appendRelayed(std::string* to, std::string_view frame, uint32_t id, uint8_t flags, uint16_t deadlineMs) {
  const size_t at = to->size();
  to->append(frame);
  store(store(store(to->data() + at + FLAGS_AT, flags), deadlineMs), id);
}

void appendRelayedResponse(std::string* to, std::string_view frame, uint32_t id) {
  const size_t at = to->size();
  to->append(frame);
  store(to->data() + at, static_cast<uint32_t>(frame.size() - LENGTH_BYTES));
  store(to->data() + at + ID_AT, id);
}

std::string farewellFrame() {
  std::string frame(protocol::RESPONSE_HEADER_BYTES, 0);
  encodeStatus(frame.data(), 0, protocol::Status::OK);
  store(frame.data() + FLAGS_AT, protocol::Hint::FAREWELL);
  return frame;
}

}  // namespace henge
