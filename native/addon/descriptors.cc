// What Node cannot do with descriptors: open a worker's own listening TCP socket, write without waiting, count the free
// ones, lock a file, and give back the memory of a file's empty pages.
#include <fcntl.h>
#include <netdb.h>
#include <netinet/in.h>
#include <poll.h>
#include <sys/file.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <climits>
#include <cstring>
#include <string>

#include "../server/io/descriptor_reserve.h"
#include "call.h"
#include "classes.h"
#include "invoke.h"

// A function of Node's libuv: the name of an error, such as EADDRINUSE, by the negative errno.
extern "C" const char* uv_err_name(int error);

namespace henge {

namespace {

bool prepare(int descriptor, const addrinfo& address, int backlog) {
  const int on = 1;
  const int off = 0;
  if (setsockopt(descriptor, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) != 0) return false;
  if (setsockopt(descriptor, SOL_SOCKET, SO_REUSEPORT, &on, sizeof on) != 0) return false;
  if (address.ai_family == AF_INET6 && setsockopt(descriptor, IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof off) != 0) {
    return false;
  }
  return bind(descriptor, address.ai_addr, address.ai_addrlen) == 0 && listen(descriptor, backlog) == 0;
}

// The port that a socket is bound to.
int portOf(int descriptor) {
  sockaddr_storage address = {};
  socklen_t bytes = sizeof address;
  if (getsockname(descriptor, reinterpret_cast<sockaddr*>(&address), &bytes) != 0) return 0;
  const in_port_t port = address.ss_family == AF_INET6 ? reinterpret_cast<const sockaddr_in6*>(&address)->sin6_port
                                                       : reinterpret_cast<const sockaddr_in*>(&address)->sin_port;
  return ntohs(port);
}

// Binds to the first address that `host` resolves to; `::` takes IPv4 too. The descriptor does not block, and is closed
// on exec. SO_REUSEPORT lets the kernel spread new connections over all workers; Node cannot set it before version 23.
napi_value listenTcp(napi_env env, napi_callback_info info) {
  const Call call(env, info);
  std::string host;
  int port = 0;
  int backlog = 0;
  if (!call.at(0, "host").text(&host) || !call.at(1, "port").integer(0, UINT16_MAX, &port) ||
      !call.at(2, "backlog").integer(1, INT32_MAX, &backlog)) {
    return nullptr;
  }
  addrinfo hints = {};
  hints.ai_family = AF_UNSPEC;
  hints.ai_socktype = SOCK_STREAM;
  hints.ai_flags = AI_PASSIVE | AI_NUMERICSERV;
  addrinfo* address = nullptr;
  const std::string where = "Cannot listen on " + host;
  const int unresolved = getaddrinfo(host.c_str(), std::to_string(port).c_str(), &hints, &address);
  if (unresolved != 0) {
    throwCoded(env, "ENOTFOUND", where + ": " + gai_strerror(unresolved));
    return nullptr;
  }
  const int descriptor = socket(address->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  const bool isListening = descriptor >= 0 && prepare(descriptor, *address, backlog);
  const int error = errno;
  freeaddrinfo(address);
  if (isListening) return makeRecord(env, "descriptor, port", descriptor, portOf(descriptor));
  if (descriptor >= 0) ::close(descriptor);
  throwCoded(env, uv_err_name(-error), where + " port " + std::to_string(port) + ": " + strerror(error));
  return nullptr;
}

// Writes without waiting for a reader, although the descriptor may block: other processes share it, and they decide
// about O_NONBLOCK.
ssize_t writeWithoutWaiting(int descriptor, std::string_view bytes) {
  const ssize_t sent = send(descriptor, bytes.data(), bytes.size(), MSG_DONTWAIT | MSG_NOSIGNAL);
  if (sent >= 0 || errno != ENOTSOCK) return sent;
  // A pipe that accepts anything has room for PIPE_BUF bytes.
  pollfd room = {descriptor, POLLOUT, 0};
  if (poll(&room, 1, 0) != 1 || (room.revents & POLLOUT) == 0) return 0;
  return write(descriptor, bytes.data(), std::min<size_t>(bytes.size(), PIPE_BUF));
}

// Returns how many bytes were written: 0 also if the descriptor cannot be written to.
napi_value writeNow(napi_env env, napi_callback_info info) {
  const Call call(env, info);
  int descriptor = 0;
  std::string_view bytes;
  if (!call.at(0, "descriptor").integer(0, INT_MAX, &descriptor) || !call.at(1, "bytes").bytes(&bytes)) return nullptr;
  return makeNumber(env, static_cast<double>(std::max<ssize_t>(0, writeWithoutWaiting(descriptor, bytes))));
}

// Counts free descriptors from the limit downwards, where they are most likely, until it has found `most`.
napi_value descriptors(napi_env env, napi_callback_info info) {
  const Call call(env, info);
  int most = 0;
  if (!call.at(0, "most").integer(1, INT_MAX, &most)) return nullptr;
  const int limit = descriptorLimit();
  int free = 0;
  for (int end = limit; end > 0 && free < most; end -= most) free += countFreeDescriptors(std::max(0, end - most), end);
  return makeRecord(env, "limit, free", limit, std::min(free, most));
}

// False: another process holds the lock. A file system without locks has no holder.
napi_value lockFile(napi_env env, napi_callback_info info) {
  const Call call(env, info);
  int descriptor = 0;
  if (!call.at(0, "descriptor").integer(0, INT_MAX, &descriptor)) return nullptr;
  return makeValue(env, flock(descriptor, LOCK_EX | LOCK_NB) == 0 || errno != EWOULDBLOCK);
}

// Turns blocks of zeros in a part of a file into holes, which read the same. False: the file is in use, or its file
// system has no holes.
bool punchZeros(int file, off_t from, off_t end) {
  constexpr off_t BLOCK_BYTES = 64 * 1024;
  if (flock(file, LOCK_EX | LOCK_NB) != 0) return false;
  const std::string zeros(BLOCK_BYTES, '\0');
  std::string block = zeros;
  for (off_t at = from; at < end && pread(file, block.data(), block.size(), at) == BLOCK_BYTES; at += BLOCK_BYTES) {
    if (block != zeros) continue;
    if (fallocate(file, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, at, BLOCK_BYTES) != 0) return false;
  }
  return true;
}

napi_value punchHoles(napi_env env, napi_callback_info info) {
  const Call call(env, info);
  int descriptor = 0;
  uint64_t from = 0;
  uint64_t end = 0;
  if (!call.at(0, "descriptor").integer(0, INT_MAX, &descriptor) ||
      !call.at(1, "from").integer(0, SAFE_INTEGER_MAX, &from) ||
      !call.at(2, "end").integer(0, SAFE_INTEGER_MAX, &end)) {
    return nullptr;
  }
  return makeValue(env, punchZeros(descriptor, static_cast<off_t>(from), static_cast<off_t>(end)));
}

}  // namespace

void defineDescriptors(napi_env env, napi_value exports) {
  defineFunction(env, exports, "listenTcp", listenTcp);
  defineFunction(env, exports, "writeNow", writeNow);
  defineFunction(env, exports, "descriptors", descriptors);
  defineFunction(env, exports, "lockFile", lockFile);
  defineFunction(env, exports, "punchHoles", punchHoles);
}

}  // namespace henge
