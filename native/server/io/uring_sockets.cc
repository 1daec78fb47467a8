// Sockets by io_uring, for Linux 6.1 and later, unless it is forbidden. One system call sends all responses of a round
// and waits for the next one. Receives wait in the kernel, and complete with their bytes.
//
// This takes a fifth less CPU time per request than epoll with one request in flight, and a tenth less with 32. Epoll
// serves where the kernel or Docker refuses io_uring.
//
// Operations are created just before they are submitted, so none of them names a descriptor that was closed earlier. A
// send never waits: bytes that the socket does not take go back to the engine. So operations in flight use no memory of
// this process but the receive buffers.
//
// Each connection has at most one receive in flight. When the engine pauses a connection, that receive still brings one
// buffer, and further bytes stay in the kernel. A multishot receive would save nothing at one request in flight, and
// would go on until it is cancelled.
//
// When buffers run out, connections queue for their next receive, and each round starts as many as there are buffers.
// With thousands of busy connections, all other receives would fail again, round after round.
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <deque>
#include <string>
#include <utility>

#include "sockets.h"
#include "uring.h"

namespace henge {

namespace {

// Larger responses are sent at once: to copy them would cost more than a system call.
constexpr size_t COLLECTED_BYTES_MAX = 16 * 1024;

// Queued receives that a round starts: as many as there are buffers (uring.cc).
constexpr size_t RECEIVES_MAX = 256;

// A read that fills a receive buffer (uring.cc) may be the beginning of a long frame.
constexpr int LONG_READ_BYTES = 16 * 1024;
// The most that is read at once of another node's long frame: a whole batch of items.
constexpr size_t REST_BYTES_MAX = 256 * 1024;

// The time of poll() grows with its descriptors. With more than these, a quiet thread accepts iowait (uring.h).
constexpr size_t POLLED_MAX = 256;

constexpr int PROBE_MS_MAX = 1'000;
constexpr size_t FETCHED_MAX = 16;  // at once; Worker::prepare() takes no more

constexpr int SEND_FLAGS = MSG_DONTWAIT | MSG_NOSIGNAL;

// An operation's label has its kind, and the number of its connection or descriptor.
enum class Kind : uint32_t { SEND, RECEIVE, WRITABLE, READY, CANCEL };

uint64_t labelOf(Kind kind, int32_t about) {
  return static_cast<uint64_t>(kind) << 32 | static_cast<uint32_t>(about);
}

class UringSockets final : public Sockets {
 public:
  using Sockets::Sockets;
  // Cancels all operations: in flight, they would keep their sockets open for a while.
  ~UringSockets() override {
    for (const Socket& socket : sockets_) {
      if (socket.connection >= 0) close(socket.connection);
    }
    if (!uring_.isOpen()) return;
    uring_.add(IORING_OP_ASYNC_CANCEL, -1, 0).cancel_flags = IORING_ASYNC_CANCEL_ANY | IORING_ASYNC_CANCEL_ALL;
    uring_.submit(1, 0);
  }

  // Whether all operations work: sandboxes and old kernels may allow only some. Each one is tried on a pair of sockets.
  bool open() {
    int pair[2];
    if (!uring_.open() || socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair) != 0) return false;
    Socket from;
    from.descriptor = pair[0];
    from.output = "?";
    Socket to;
    to.descriptor = pair[1];
    send(from);
    receive(to);
    poll(from.descriptor, POLLOUT, 0);
    uring_.add(IORING_OP_ASYNC_CANCEL, -1, 0).addr = UINT64_MAX;
    uring_.submit(4, PROBE_MS_MAX);
    int done = 0;
    uring_.take([&](const io_uring_cqe& completion) {
      // ENOENT: the cancellation works, and found no operation to cancel.
      if (completion.res > 0 || completion.res == -ENOENT) done++;
      if (Uring::hasBuffer(completion)) uring_.giveBack(completion);
    });
    for (const int descriptor : pair) ::close(descriptor);
    return done == 4;
  }

  void attend(int descriptor) override {
    allAttended_.push_back(descriptor);
    attended_.push_back(descriptor);
  }
  void ignore(int descriptor) override {
    allAttended_.erase(std::remove(allAttended_.begin(), allAttended_.end(), descriptor), allAttended_.end());
    attended_.erase(std::remove(attended_.begin(), attended_.end(), descriptor), attended_.end());
    cancelled_.push_back(labelOf(Kind::READY, descriptor));
  }

  void place(int32_t connection, int descriptor) override {
    Socket& socket = sockets_.add(connection);
    socket.descriptor = descriptor;
    change(socket);
  }
  int descriptorOf(int32_t connection) override {
    const Socket* socket = sockets_.find(connection);
    return socket == nullptr ? -1 : socket->descriptor;
  }

  const std::vector<int>& wait(int ms) override {
    ready_.clear();
    const uint32_t immediate = prepare();
    if (!queued_.empty()) ms = 0;
    if (ms > 0 && uring_.prefersPoll() && listAwaited()) uring_.submitAndPoll(&awaited_, ms);
    else uring_.submit(ms > 0 ? immediate + 1 : 0, ms);
    fetchAhead();
    uring_.take([this](const io_uring_cqe& done) { use(done); });
    // If there were more sends than the queue of completions holds, takes the rest. All results must be known before
    // the next round, or the same bytes would be sent again.
    while (sending_ > 0) {
      uring_.submit(0, 0);
      uring_.take([this](const io_uring_cqe& done) { use(done); });
    }
    return ready_;
  }

  // Small responses are collected until the end of the round. If the socket did not take earlier bytes, they are sent
  // at once instead, so that the engine knows how many were taken.
  size_t write(int32_t connection, std::string_view bytes) override {
    Socket* socket = sockets_.find(connection);
    if (socket == nullptr) return 0;
    if (!socket->isWritable && socket->output.size() + bytes.size() <= COLLECTED_BYTES_MAX) {
      socket->output.append(bytes);
      change(*socket);
      return bytes.size();
    }
    return sendCollected(*socket) ? sendTo(socket->descriptor, bytes) : 0;
  }
  void watch(int32_t connection, bool isReadable, bool isWritable) override {
    Socket* socket = sockets_.find(connection);
    if (socket == nullptr) return;
    socket->isReadable = isReadable;
    socket->isWritable = isWritable;
    change(*socket);
  }
  void finish(int32_t connection) override {
    Socket* socket = sockets_.find(connection);
    if (socket != nullptr && sendCollected(*socket)) shutdown(socket->descriptor, SHUT_WR);
  }
  void close(int32_t connection) override {
    Socket* socket = sockets_.find(connection);
    if (socket == nullptr) return;
    if (!socket->output.empty()) sendTo(socket->descriptor, socket->output);
    if (socket->isReceiving) cancelled_.push_back(labelOf(Kind::RECEIVE, connection));
    if (socket->isPolled) cancelled_.push_back(labelOf(Kind::WRITABLE, connection));
    ::close(socket->descriptor);
    sockets_.remove(connection);
  }

 private:
  struct Socket {
    int32_t connection = -1;
    int descriptor = -1;
    bool isReadable = true;    // the engine wants its bytes
    bool isWritable = false;   // the engine has bytes that the socket did not take
    bool isReceiving = false;  // a receive is in flight
    bool isQueued = false;     // in queued_
    bool isPolled = false;     // a poll for writability is in flight
    bool isChanged = false;    // in changed_
    std::string output;        // bytes to be sent at the end of this round
  };

  void change(Socket& socket) {
    if (!socket.isChanged) changed_.push_back(socket.connection);
    socket.isChanged = true;
  }

  // Adds the operations of a round. Returns how many of them complete at once.
  uint32_t prepare() {
    for (const int32_t connection : changed_) {
      const Socket* socket = sockets_.find(connection);
      if (socket == nullptr || socket->output.empty()) continue;
      send(*socket);
      sending_++;
    }
    for (const int32_t connection : std::exchange(changed_, {})) {
      Socket* socket = sockets_.find(connection);
      if (socket == nullptr) continue;
      socket->isChanged = false;
      if (socket->isReadable && !socket->isReceiving && !socket->isQueued) {
        if (queued_.empty()) receive(*socket);
        else enqueue(*socket);
      }
      if (socket->isWritable && !socket->isPolled) {
        poll(socket->descriptor, POLLOUT, labelOf(Kind::WRITABLE, connection));
        socket->isPolled = true;
      }
    }
    receiveQueued();
    const std::vector<uint64_t> cancelled = std::exchange(cancelled_, {});
    for (const uint64_t label : cancelled) {
      uring_.add(IORING_OP_ASYNC_CANCEL, -1, labelOf(Kind::CANCEL, 0)).addr = label;
    }
    for (const int descriptor : std::exchange(attended_, {}))
      poll(descriptor, POLLIN, labelOf(Kind::READY, descriptor));
    return sending_ + static_cast<uint32_t>(cancelled.size());
  }

  // Lists the descriptors for which operations wait. False: they are too many.
  bool listAwaited() {
    awaited_.clear();
    for (const int descriptor : allAttended_) awaited_.push_back({descriptor, POLLIN, 0});
    for (const Socket& socket : sockets_) {
      const auto events = static_cast<short>((socket.isReceiving ? POLLIN : 0) | (socket.isPolled ? POLLOUT : 0));
      if (socket.connection >= 0 && events != 0) awaited_.push_back({socket.descriptor, events, 0});
      if (awaited_.size() > POLLED_MAX) return false;
    }
    return true;
  }

  void enqueue(Socket& socket) {
    queued_.push_back(socket.connection);
    socket.isQueued = true;
  }

  // A connection that was paused meanwhile leaves the queue, and joins it again when it is resumed.
  void receiveQueued() {
    for (size_t count = 0; count < RECEIVES_MAX && !queued_.empty(); count++) {
      Socket* socket = sockets_.find(queued_.front());
      queued_.pop_front();
      if (socket == nullptr || !std::exchange(socket->isQueued, false)) continue;
      if (socket->isReadable) receive(*socket);
    }
  }

  void send(const Socket& socket) {
    io_uring_sqe& send = uring_.add(IORING_OP_SEND, socket.descriptor, labelOf(Kind::SEND, socket.connection));
    send.addr = reinterpret_cast<uint64_t>(socket.output.data());
    send.len = static_cast<uint32_t>(socket.output.size());
    send.msg_flags = SEND_FLAGS;
  }
  void receive(Socket& socket) {
    io_uring_sqe& receive = uring_.add(IORING_OP_RECV, socket.descriptor, labelOf(Kind::RECEIVE, socket.connection));
    receive.flags = IOSQE_BUFFER_SELECT;
    receive.buf_group = Uring::BUFFERS;
    socket.isReceiving = true;
  }
  void poll(int descriptor, uint32_t events, uint64_t label) {
    uring_.add(IORING_OP_POLL_ADD, descriptor, label).poll32_events = events;
  }

  // Fetches from memory what the first request of each received read is about to read. Connections with one request in
  // flight would otherwise wait for their items one after another.
  void fetchAhead() {
    if (inlet_ != &engine_) return;  // the reads are encrypted
    static const Gate anything{Gate::Expects::REQUESTS, true, SIZE_MAX};
    Operation operations[FETCHED_MAX];
    size_t count = 0;
    const auto fetch = [&] { engine_.worker().prepare(operations, std::exchange(count, 0)); };
    uring_.look([&](const io_uring_cqe& done) {
      if (static_cast<Kind>(done.user_data >> 32) != Kind::RECEIVE || !Uring::hasBuffer(done)) return;
      Request request;
      Sentence ignored;
      if (!parse(uring_.bytesOf(done), anything, &request, &operations[count], &ignored)) return;
      if (request.kind == Request::Kind::OPERATION && ++count == FETCHED_MAX) fetch();
    });
    if (count > 1) fetch();
  }

  void use(const io_uring_cqe& done) {
    const auto about = static_cast<int32_t>(done.user_data & UINT32_MAX);
    Socket* socket = sockets_.find(about);
    switch (static_cast<Kind>(done.user_data >> 32)) {
      case Kind::SEND:
        sending_--;
        if (socket != nullptr) sent(*socket, done.res);
        return;
      case Kind::RECEIVE:
        if (socket != nullptr) received(*socket, done);
        if (Uring::hasBuffer(done)) uring_.giveBack(done);
        if (done.res >= LONG_READ_BYTES) receiveRest(about);
        return;
      case Kind::WRITABLE: {
        if (socket == nullptr) return;
        socket->isPolled = false;
        change(*socket);
        const EngineGuard guard(engine_, lock_);
        return inlet_->writable(about);
      }
      case Kind::READY:
        if (done.res < 0) return;
        ready_.push_back(about);
        return attended_.push_back(about);
      case Kind::CANCEL:
        return;
    }
  }

  // HOT: once for each read.
  void received(Socket& socket, const io_uring_cqe& done) {
    const int32_t connection = socket.connection;
    socket.isReceiving = false;
    change(socket);
    if (done.res == -ENOBUFS) return enqueue(socket);
    if (done.res == -EINTR) return;
    const EngineGuard guard(engine_, lock_);
    if (done.res > 0) return inlet_->receive(connection, uring_.bytesOf(done));
    if (done.res == 0) return inlet_->finished(connection);
    close(connection);
    inlet_->lost(connection);
  }

  // Reads the rest of another node's incomplete frame, which would take a round for each buffer. No receive is in
  // flight for the connection before the next round, so its bytes stay in order.
  void receiveRest(int32_t connection) {
    const Socket* socket = sockets_.find(connection);
    if (socket == nullptr || !socket->isReadable || inlet_ != &engine_) return;
    const size_t wanted = std::min(restOfFrame(connection), REST_BYTES_MAX);
    if (wanted < size_t{LONG_READ_BYTES}) return;
    if (rest_ == nullptr) rest_.reset(new char[REST_BYTES_MAX]);
    const ssize_t bytes = recv(socket->descriptor, rest_.get(), wanted, MSG_DONTWAIT);
    if (bytes <= 0) return;  // the next receive finds out if the connection has ended
    const EngineGuard guard(engine_, lock_);
    inlet_->receive(connection, {rest_.get(), static_cast<size_t>(bytes)});
  }

  size_t restOfFrame(int32_t number) {
    const EngineGuard guard(engine_, lock_);
    const Connection* connection = engine_.session().connections().find(number);
    if (connection == nullptr || !connection->gate.isPeer || connection->input != Connection::Input::DRAINED) return 0;
    return connection->backlog.isEmpty() ? 0 : missingBytes(connection->backlog.view());
  }

  // HOT: once for each connection and round.
  void sent(Socket& socket, ssize_t result) {
    const size_t taken = takenOf(result, socket.output.size());
    if (taken < socket.output.size()) {
      const EngineGuard guard(engine_, lock_);
      inlet_->takeBack(socket.connection, std::string_view(socket.output).substr(taken));
    }
    socket.output.clear();
  }

  // Sends the collected bytes now. False: the socket did not take all of them.
  bool sendCollected(Socket& socket) {
    if (socket.output.empty()) return true;
    const std::string output = std::exchange(socket.output, {});
    const size_t taken = sendTo(socket.descriptor, output);
    if (taken == output.size()) return true;
    inlet_->takeBack(socket.connection, std::string_view(output).substr(taken));
    return false;
  }

  Uring uring_;
  ByConnection<Socket> sockets_;
  std::vector<int32_t> changed_;
  std::deque<int32_t> queued_;       // connections that wait for a receive to be started
  std::vector<uint64_t> cancelled_;  // labels of operations to be cancelled
  uint32_t sending_ = 0;             // sends in flight
  std::vector<int> attended_;        // descriptors to be polled
  std::vector<int> allAttended_;     // those, and the ones whose poll is in flight
  std::vector<pollfd> awaited_;
  std::vector<int> ready_;
  std::unique_ptr<char[]> rest_;  // for receiveRest()
};

}  // namespace

std::unique_ptr<Sockets> openUringSockets(Engine& engine, EngineLock& lock) {
  auto sockets = std::make_unique<UringSockets>(engine, lock);
  if (!sockets->open()) return nullptr;
  return sockets;
}

}  // namespace henge
