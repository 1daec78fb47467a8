// The sockets of an engine: they give it received bytes, and send its own. A loop (loop.h) drives them. There are two
// kinds: by epoll (epoll_sockets.cc) and by io_uring (uring_sockets.cc).
//
// Only the loop's thread uses them. They take the engine's lock for every read, and never hold it while they wait.
#pragma once

#include <sys/socket.h>

#include <cerrno>
#include <cstdint>
#include <memory>
#include <string_view>
#include <vector>

#include "../engine/engine.h"
#include "../engine/lock.h"
#include "../engine/transport.h"

namespace henge {

class Sockets : public Outlet {
 public:
  Sockets(Engine& engine, EngineLock& lock) : engine_(engine), lock_(lock), inlet_(&engine) {}
  virtual ~Sockets() = default;
  Sockets(const Sockets&) = delete;
  Sockets& operator=(const Sockets&) = delete;
  // Sends received bytes to `inlet` instead of the engine.
  void useInlet(Inlet& inlet) { inlet_ = &inlet; }

  // From now on wait() also reports when this descriptor is readable. It still belongs to the caller.
  virtual void attend(int descriptor) = 0;
  virtual void ignore(int descriptor) = 0;
  // Takes over the socket of a connection.
  virtual void place(int32_t connection, int descriptor) = 0;
  // -1: the connection has ended.
  virtual int descriptorOf(int32_t connection) = 0;
  // Sends collected bytes, waits for at most `ms` until a socket is ready, and hands in the bytes that have arrived.
  // Returns the attended descriptors that are readable.
  virtual const std::vector<int>& wait(int ms) = 0;
  void discardOnClose(int32_t connection) final {
    const linger atOnce = {1, 0};
    setsockopt(descriptorOf(connection), SOL_SOCKET, SO_LINGER, &atOnce, sizeof atOnce);
  }

 protected:
  // How many bytes a send has taken, from its result or the negative errno. A broken connection takes all bytes, so
  // that none are kept for it; it ends when it is read next.
  static size_t takenOf(ssize_t result, size_t bytes) {
    if (result >= 0) return static_cast<size_t>(result);
    return result == -EAGAIN || result == -EINTR || result == -ENOBUFS || result == -ENOMEM ? 0 : bytes;
  }
  static size_t sendTo(int descriptor, std::string_view bytes) {
    const ssize_t sent = ::send(descriptor, bytes.data(), bytes.size(), MSG_DONTWAIT | MSG_NOSIGNAL);
    return takenOf(sent < 0 ? -errno : sent, bytes.size());
  }

  Engine& engine_;
  EngineLock& lock_;
  Inlet* inlet_;
};

// To be called on the thread that will call wait(). nullptr: the kernel refuses, or has no resources left.
std::unique_ptr<Sockets> openEpollSockets(Engine& engine, EngineLock& lock);
std::unique_ptr<Sockets> openUringSockets(Engine& engine, EngineLock& lock);

}  // namespace henge
