#include "address.h"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <sys/socket.h>

namespace henge {

std::string addressOf(int descriptor) {
  sockaddr_storage address = {};
  socklen_t bytes = sizeof address;
  char text[INET6_ADDRSTRLEN] = "";
  if (descriptor < 0 || getpeername(descriptor, reinterpret_cast<sockaddr*>(&address), &bytes) != 0) return text;
  const void* at = nullptr;
  if (address.ss_family == AF_INET) at = &reinterpret_cast<const sockaddr_in*>(&address)->sin_addr;
  if (address.ss_family == AF_INET6) at = &reinterpret_cast<const sockaddr_in6*>(&address)->sin6_addr;
  if (at != nullptr) inet_ntop(address.ss_family, at, text, sizeof text);
  return text;
}

}  // namespace henge
