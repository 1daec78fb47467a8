// Parses the responses of other nodes, on connections that this worker opened.
#pragma once

#include <string_view>

#include "../../replication/link.h"

namespace henge {

// Reads the response at the beginning of `bytes`. False: it is invalid.
bool parseReply(std::string_view bytes, size_t frameBytesMax, Reply* reply);

// The response to a compared GET. Its status is NOT_READY unless the frame has an item or a miss.
OperationResult parseCompared(std::string_view frame, std::string_view* value);

}  // namespace henge
