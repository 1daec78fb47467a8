#include "requests.h"

#include "../../replication/item_record.h"
#include "../../store/bytes.h"

namespace henge {

namespace {

using protocol::Opcode;

constexpr size_t QUERY_BYTES = 8 + protocol::VERSION_BYTES;

}  // namespace

void appendRequest(std::string* to, uint32_t id, Opcode opcode, uint8_t encoding, std::string_view extras,
                   std::string_view key, std::string_view value) {
  char header[protocol::REQUEST_HEADER_BYTES];
  char* at = store(header, static_cast<uint32_t>(sizeof header - LENGTH_BYTES + extras.size() + key.size() +
                                                 value.size()));
  at = store(at, static_cast<uint8_t>(opcode));
  at = store(at, uint8_t{0});
  at = store(at, uint16_t{0});
  at = store(at, id);
  at = store(at, static_cast<uint16_t>(key.size()));
  at = store(at, static_cast<uint8_t>(extras.size()));
  store(at, encoding);
  to->append(header, sizeof header).append(extras).append(key).append(value);
}

void appendReplicate(std::string* to, uint32_t id, const Written& written) {
  char extras[REPLICATE_EXTRAS_MAX];
  const size_t bytes = encodeReplicateExtras(extras, written);
  appendRequest(to, id, Opcode::REPLICATE, written.encoding, {extras, bytes}, written.key, written.value);
}

void appendQuery(std::string* to, uint32_t id, const Question& question) {
  char extras[QUERY_BYTES];
  char* at = store(extras, question.epoch);
  at = store(at, question.slot);
  at = store(at, uint16_t{0});
  storeVersion(at, question.version);
  appendRequest(to, id, Opcode::QUERY, protocol::Encoding::BYTES, {extras, sizeof extras}, question.key, {});
}

void appendUsed(std::string* to, uint32_t id, std::string_view uses) {
  appendRequest(to, id, Opcode::USED, protocol::Encoding::BYTES, {}, {}, uses);
}

uint32_t handOverEpochOf(std::string_view frame) {
  const bool isHandOver = static_cast<Opcode>(frame[OPCODE_AT]) == Opcode::HANDOVER;
  return isHandOver ? load<uint32_t>(frame.data() + protocol::REQUEST_HEADER_BYTES) : 0;
}

}  // namespace henge
