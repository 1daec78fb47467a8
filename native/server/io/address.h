// The address of a socket's other end, for logs and for limits on sign-ins.
#pragma once

#include <string>

namespace henge {

// The IP address; empty: the other end has none, or the connection has ended.
std::string addressOf(int descriptor);

}  // namespace henge
