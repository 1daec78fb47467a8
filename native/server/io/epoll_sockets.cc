// Sockets by epoll, which every Linux has: the kernel says which sockets are ready, and each one is then read or
// written by a system call of its own.
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>

#include "sockets.h"

namespace henge {

namespace {

// The most that one read takes. The kernel's receive buffer seldom holds more for a busy connection.
constexpr size_t INPUT_BYTES = 64 * 1024;
constexpr int EVENTS_MAX = 256;

// An event names a connection's number, or DESCRIPTOR plus an attended descriptor.
constexpr uint64_t DESCRIPTOR = uint64_t{1} << 32;

class EpollSockets final : public Sockets {
 public:
  EpollSockets(Engine& engine, EngineLock& lock)
      : Sockets(engine, lock), input_(new char[INPUT_BYTES]), epoll_(epoll_create1(EPOLL_CLOEXEC)) {}
  ~EpollSockets() override {
    for (const Socket& socket : sockets_) {
      if (socket.descriptor >= 0) ::close(socket.descriptor);
    }
    if (epoll_ >= 0) ::close(epoll_);
  }
  bool isOpen() const { return epoll_ >= 0; }

  void attend(int descriptor) override {
    control(EPOLL_CTL_ADD, descriptor, DESCRIPTOR + static_cast<uint64_t>(descriptor), EPOLLIN);
  }
  void ignore(int descriptor) override { epoll_ctl(epoll_, EPOLL_CTL_DEL, descriptor, nullptr); }

  void place(int32_t connection, int descriptor) override {
    sockets_.add(connection).descriptor = descriptor;
    const bool isAdded = control(EPOLL_CTL_ADD, descriptor, static_cast<uint64_t>(connection), EPOLLIN);
    if (!isAdded) engine_.hangUp(connection);
  }
  int descriptorOf(int32_t connection) override {
    const Socket* socket = sockets_.find(connection);
    return socket == nullptr ? -1 : socket->descriptor;
  }

  const std::vector<int>& wait(int ms) override {
    epoll_event events[EVENTS_MAX];
    ready_.clear();
    const int count = epoll_wait(epoll_, events, EVENTS_MAX, ms);
    for (int i = 0; i < count; i++) {
      const uint64_t about = events[i].data.u64;
      if (about >= DESCRIPTOR) ready_.push_back(static_cast<int>(about - DESCRIPTOR));
      else serve(static_cast<int32_t>(about), events[i].events);
    }
    return ready_;
  }

  size_t write(int32_t connection, std::string_view bytes) override {
    const int descriptor = descriptorOf(connection);
    return descriptor < 0 ? 0 : sendTo(descriptor, bytes);
  }
  void watch(int32_t connection, bool isReadable, bool isWritable) override {
    const uint32_t events = (isReadable ? EPOLLIN : 0U) | (isWritable ? EPOLLOUT : 0U);
    const int descriptor = descriptorOf(connection);
    if (descriptor >= 0) control(EPOLL_CTL_MOD, descriptor, static_cast<uint64_t>(connection), events);
  }
  void finish(int32_t connection) override {
    const int descriptor = descriptorOf(connection);
    if (descriptor >= 0) shutdown(descriptor, SHUT_WR);
  }
  void close(int32_t connection) override {
    const int descriptor = descriptorOf(connection);
    if (descriptor >= 0) ::close(descriptor);
    sockets_.remove(connection);
  }

 private:
  struct Socket {
    int32_t connection = -1;
    int descriptor = -1;
  };

  // HOT: once for each ready connection of a round. The connection may have ended earlier in the round.
  void serve(int32_t connection, uint32_t events) {
    const EngineGuard guard(engine_, lock_);
    if ((events & EPOLLOUT) != 0) inlet_->writable(connection);
    const int descriptor = descriptorOf(connection);
    const bool isBroken = (events & (EPOLLHUP | EPOLLERR)) != 0;
    if (descriptor < 0 || (!isBroken && (events & EPOLLIN) == 0)) return;
    const ssize_t bytes = recv(descriptor, input_.get(), INPUT_BYTES, MSG_DONTWAIT);
    if (bytes > 0) return inlet_->receive(connection, {input_.get(), static_cast<size_t>(bytes)});
    if (bytes == 0 && !isBroken) return inlet_->finished(connection);
    if (bytes < 0 && (errno == EAGAIN || errno == EINTR)) return;
    // Nobody reads the responses of a broken connection, so requests of it that wait need not run.
    close(connection);
    inlet_->lost(connection);
  }

  bool control(int operation, int descriptor, uint64_t about, uint32_t events) const {
    epoll_event event = {};
    event.events = events;
    event.data.u64 = about;
    return epoll_ctl(epoll_, operation, descriptor, &event) == 0;
  }

  const std::unique_ptr<char[]> input_;
  const int epoll_;
  ByConnection<Socket> sockets_;
  std::vector<int> ready_;
};

}  // namespace

std::unique_ptr<Sockets> openEpollSockets(Engine& engine, EngineLock& lock) {
  auto sockets = std::make_unique<EpollSockets>(engine, lock);
  if (!sockets->isOpen()) return nullptr;
  return sockets;
}

}  // namespace henge
