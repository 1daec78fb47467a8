// Encodes and decodes items for the wire between nodes: the records of ITEMS and QUERY, and the extras of REPLICATE.
// src/protocol/spec.ts draws them.
#pragma once

#include "../store/replication.h"

namespace henge {

inline size_t itemRecordBytes(const Item& item) {
  return protocol::ITEM_RECORD_BYTES + item.key.size() + item.value.size();
}

// Writes itemRecordBytes(item) bytes.
size_t encodeItemRecord(char* out, const Item& item);
void appendItemRecord(std::string* to, const Item& item);

// Takes the first record off `bytes`; the item's views point into them. False: there is no complete, valid record.
bool decodeItemRecord(std::string_view* bytes, Item* item);

constexpr size_t REPLICATE_EXTRAS_MAX = protocol::REPLICATE_BYTES + protocol::VERSION_BYTES;
// Returns how many bytes were written, at most REPLICATE_EXTRAS_MAX.
size_t encodeReplicateExtras(char* out, const Written& written);

// Reads the epoch, the base version, and all fields of the item but key, value and encoding, which the caller fills in
// before. False: the frame is not valid.
bool decodeReplicateExtras(std::string_view extras, Written* written);

void appendUse(std::string* to, const Use& use);
// Takes the first use off `bytes`. False: there is none that is complete and valid.
bool decodeUse(std::string_view* bytes, Use* use);

}  // namespace henge
