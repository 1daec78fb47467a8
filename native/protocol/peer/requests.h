// Encodes a leader's requests to its replicas: writes and queries. Each function appends one whole frame.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "../../replication/link.h"

namespace henge {

void appendRequest(std::string* to, uint32_t id, protocol::Opcode opcode, uint8_t encoding, std::string_view extras,
                   std::string_view key, std::string_view value);
// HOT: once for each write and replica. Key and value are copied twice on their way: here, and out of the outbox.
void appendReplicate(std::string* to, uint32_t id, const Written& written);
void appendQuery(std::string* to, uint32_t id, const Question& question);
// `uses` has one record after the other (item_record.h).
void appendUsed(std::string* to, uint32_t id, std::string_view uses);

// The epoch in which a request gives slots to another node; 0 if it is not a HANDOVER.
uint32_t handOverEpochOf(std::string_view frame);

}  // namespace henge
