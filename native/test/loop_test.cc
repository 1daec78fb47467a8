// A loop with real sockets: whatever clients do, each gets its own responses, complete and in order. Every test runs
// with io_uring and with epoll.
#include <arpa/inet.h>
#include <netinet/in.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <memory>
#include <mutex>

#include "../protocol/peer/requests.h"
#include "../server/engine/engine.h"
#include "../server/engine/recording_outlet.h"
#include "../server/io/loop.h"
#include "support/uring_probe.h"
#include "wire_support.h"

// Two tests with one body, which gets `io`.
#define TEST_EACH_IO(name)                                                         \
  static void CHECK_JOIN(withIo, __LINE__)(Io io);                                 \
  static const check::Registration CHECK_JOIN(testsOf, __LINE__)[] = {             \
      {name ", by epoll", [] { CHECK_JOIN(withIo, __LINE__)(Io::EPOLL); }},        \
      {name ", by io_uring", [] { CHECK_JOIN(withIo, __LINE__)(Io::IO_URING); }}}; \
  static void CHECK_JOIN(withIo, __LINE__)(Io io)

namespace {

using henge::Io;
using namespace wire;

constexpr int SEND_BYTES = 16 * 1024;
// Races show with few clients. With many, the first ones would time out while ThreadSanitizer serves the rest.
#ifdef __SANITIZE_THREAD__
constexpr size_t SLOW_CLIENTS = 10;
#else
constexpr size_t SLOW_CLIENTS = 200;
#endif

sockaddr_in loopback(uint16_t port) {
  sockaddr_in address = {};
  address.sin_family = AF_INET;
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  address.sin_port = port;
  return address;
}

// A node that accepts every connection.
class Server {
 public:
  explicit Server(Io io) {
    if (io == Io::IO_URING && !hasUring()) check::skip(NO_URING);
    const std::string memory = "test/" + std::to_string(getpid());
    loop_ = std::make_unique<henge::Loop>(engine_, lock_, memory, nullptr, [this] { greetAll(); });
    CHECK(loop_->start(io) && loop_->io() == io);
    const int listener = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
    // Accepted connections inherit the small send buffer, so that a few responses fill it.
    setsockopt(listener, SOL_SOCKET, SO_SNDBUF, &SEND_BYTES, sizeof SEND_BYTES);
    sockaddr_in address = loopback(0);
    socklen_t bytes = sizeof address;
    CHECK(bind(listener, reinterpret_cast<sockaddr*>(&address), bytes) == 0 && ::listen(listener, 1024) == 0);
    CHECK(getsockname(listener, reinterpret_cast<sockaddr*>(&address), &bytes) == 0);
    port_ = address.sin_port;
    const std::lock_guard<henge::EngineLock> hold(lock_);
    loop_->listen(listener);
    loop_->wake();
  }

  uint16_t port() const { return port_; }
  henge::ConnectionCounts counts() {
    const std::lock_guard<henge::EngineLock> hold(lock_);
    return engine_.counts();
  }
  void hangUpAll() {
    const std::lock_guard<henge::EngineLock> hold(lock_);
    for (const int32_t connection : greeted_) engine_.hangUp(connection);
    loop_->wake();
  }

 private:
  void greetAll() {
    const std::lock_guard<henge::EngineLock> hold(lock_);
    for (const henge::ControlFrame& frame : engine_.takeNews().frames) {
      engine_.greet(frame.connection, henge::protocol::Role::CLIENT, 0, "");
      greeted_.push_back(frame.connection);
    }
    loop_->wake();
  }

  Node node_;
  henge::RecordingOutlet tape_;
  henge::EngineLock lock_;
  henge::Engine engine_{node_.worker(), VALUE_BYTES_MAX, [] { return uint64_t{0}; }, tape_};
  std::vector<int32_t> greeted_;
  uint16_t port_ = 0;
  std::unique_ptr<henge::Loop> loop_;
};

class Client {
 public:
  explicit Client(const Server& server) : socket_(socket(AF_INET, SOCK_STREAM, 0)) {
    setsockopt(socket_, SOL_SOCKET, SO_RCVBUF, &SEND_BYTES, sizeof SEND_BYTES);
    const sockaddr_in address = loopback(server.port());
    CHECK(connect(socket_, reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0);
    const timeval timeout = {20, 0};
    setsockopt(socket_, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout);
    send(hello());
  }
  ~Client() { close(socket_); }
  Client(const Client&) = delete;
  Client& operator=(const Client&) = delete;

  void send(const std::string& bytes) {
    CHECK(::send(socket_, bytes.data(), bytes.size(), MSG_NOSIGNAL) == static_cast<ssize_t>(bytes.size()));
  }
  void finish() { shutdown(socket_, SHUT_WR); }
  // Ends the connection with a reset.
  void breakOff() {
    const linger now = {1, 0};
    setsockopt(socket_, SOL_SOCKET, SO_LINGER, &now, sizeof now);
  }
  // Waits for `count` responses.
  std::vector<Response> responses(size_t count) {
    std::string bytes;
    size_t found = 0;
    size_t begin = 0;
    while (found < count) {
      CHECK(read(&bytes) > 0);
      for (; found < count && bytes.size() - begin >= 4; found++) {
        const size_t frameBytes = 4 + size_t{henge::load<uint32_t>(bytes.data() + begin)};
        if (bytes.size() - begin < frameBytes) break;
        begin += frameBytes;
      }
    }
    return parseResponses(bytes);
  }
  // Reads everything until the other end closes.
  std::vector<Response> all() {
    std::string bytes;
    while (read(&bytes) > 0) continue;
    return parseResponses(bytes);
  }

 private:
  ssize_t read(std::string* bytes) {
    char block[16 * 1024];
    ssize_t count = 0;
    // The kernel interrupts a thread some time after it has closed an io_uring.
    do {
      count = recv(socket_, block, sizeof block, 0);
    } while (count < 0 && errno == EINTR);
    CHECK(count >= 0);
    bytes->append(block, static_cast<size_t>(count));
    return count;
  }

  const int socket_;
};

void checkValues(const std::vector<Response>& responses, size_t count, const std::string& value) {
  CHECK(responses.size() == count);
  for (size_t i = 0; i < count; i++) CHECK(responses[i].id == i + 2 && responses[i].value == value);
}

std::string gets(size_t count, const std::string& key) {
  std::string bytes;
  for (size_t i = 0; i < count; i++) bytes += get(static_cast<uint32_t>(i + 2), key);
  return bytes;
}

// Responds to everything that a connection sends with the same bytes.
class Echo final : public henge::Inlet {
 public:
  Echo(henge::Outlet& outlet, std::string response) : outlet_(outlet), response_(std::move(response)) {}

  void receive(int32_t connection, std::string_view) override { outlet_.write(connection, response_); }
  void writable(int32_t) override {}
  void takeBack(int32_t, std::string_view) override { CHECK(!"the sockets have room for all bytes"); }
  void finished(int32_t) override {}
  void lost(int32_t) override {}

 private:
  henge::Outlet& outlet_;
  const std::string response_;
};

// Notes the connections in the order in which their bytes arrive.
class Arrivals final : public henge::Inlet {
 public:
  void receive(int32_t connection, std::string_view) override { order.push_back(connection); }
  void writable(int32_t) override {}
  void takeBack(int32_t, std::string_view) override {}
  void finished(int32_t) override {}
  void lost(int32_t) override {}

  std::vector<int32_t> order;
};

// Sockets by io_uring without a loop, and the other ends of their connections.
class Pairs {
 public:
  explicit Pairs(int32_t count) {
    if (!hasUring()) check::skip(NO_URING);
    rlimit files = {};
    getrlimit(RLIMIT_NOFILE, &files);
    files.rlim_cur = files.rlim_max;
    setrlimit(RLIMIT_NOFILE, &files);
    opened_ = henge::openUringSockets(engine_, lock_);
    CHECK(opened_ != nullptr);
    for (int32_t i = 0; i < count; i++) {
      int pair[2];
      CHECK(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair) == 0);
      opened_->place(i, pair[0]);
      clients_.push_back(pair[1]);
    }
  }
  ~Pairs() {
    for (const int client : clients_) close(client);
  }
  Pairs(const Pairs&) = delete;
  Pairs& operator=(const Pairs&) = delete;

  henge::Sockets& sockets() { return *opened_; }
  int client(int32_t connection) const { return clients_[static_cast<size_t>(connection)]; }

 private:
  Node node_;
  henge::RecordingOutlet tape_;
  henge::EngineLock lock_;
  henge::Engine engine_{node_.worker(), VALUE_BYTES_MAX, [] { return uint64_t{0}; }, tape_};
  std::unique_ptr<henge::Sockets> opened_;
  std::vector<int> clients_;
};

}  // namespace

TEST("more busy connections than buffers take turns, and those that are paused or closed meanwhile are not read") {
  constexpr int32_t CONNECTIONS = 1'000;
  constexpr int32_t PAUSED = CONNECTIONS - 1;
  constexpr int32_t CLOSED = CONNECTIONS - 2;
  Arrivals arrivals;
  Pairs pairs(CONNECTIONS);
  henge::Sockets& sockets = pairs.sockets();
  sockets.useInlet(arrivals);
  const auto heard = [&](int32_t from) { return std::count(arrivals.order.begin(), arrivals.order.end(), from); };
  for (int32_t i = 0; i < CONNECTIONS; i++) CHECK(send(pairs.client(i), "?", 1, 0) == 1);
  sockets.wait(0);
  CHECK(heard(PAUSED) == 0 && heard(CLOSED) == 0);
  sockets.watch(PAUSED, false, false);
  sockets.close(CLOSED);
  // Every connection that was read sends again at once.
  size_t responded = 0;
  for (int round = 0; round < 20; round++) {
    for (; responded < arrivals.order.size(); responded++) {
      CHECK(send(pairs.client(arrivals.order[responded]), "?", 1, 0) == 1);
    }
    sockets.wait(0);
  }
  for (int32_t i = 0; i < CLOSED; i++) CHECK(heard(i) >= 4);
  CHECK(heard(PAUSED) == 0 && heard(CLOSED) == 0);
  sockets.watch(PAUSED, true, false);
  for (int round = 0; round < 20; round++) sockets.wait(0);
  CHECK(heard(PAUSED) == 1);
}

TEST("a request that arrives while responses go to more connections than one system call serves gets one response") {
  constexpr int32_t CONNECTIONS = 1'100;
  Pairs pairs(CONNECTIONS);
  henge::Sockets& sockets = pairs.sockets();
  const std::string response(20'000, 'a');
  Echo echo(sockets, response);
  sockets.useInlet(echo);
  sockets.wait(0);
  const int last = pairs.client(CONNECTIONS - 1);
  CHECK(send(last, "?", 1, 0) == 1);
  for (int32_t i = 0; i < CONNECTIONS; i++) sockets.write(i, "event");
  sockets.wait(0);
  sockets.wait(0);
  std::string heard(2 * response.size(), 0);
  heard.resize(static_cast<size_t>(recv(last, heard.data(), heard.size(), MSG_DONTWAIT)));
  CHECK(heard == "event" + response);
}

TEST_EACH_IO("clients that do not read delay no others, and get every response once they read") {
  // Small responses are collected in a buffer and large ones are not. Both kinds fill the sockets.
  for (const size_t valueBytes : {size_t{1'000}, size_t{VALUE_BYTES_MAX / 2}}) {
    const std::string value(valueBytes, 'v');
    const size_t count = 100'000 / valueBytes + 5;
    Server server(io);
    Client honest(server);
    honest.send(set(1, "key", value));
    honest.responses(1);
    std::vector<std::unique_ptr<Client>> slow;
    slow.reserve(SLOW_CLIENTS);
    for (size_t i = 0; i < SLOW_CLIENTS; i++) slow.push_back(std::make_unique<Client>(server));
    for (uint32_t i = 0; i < count; i++) {
      for (const auto& client : slow) client->send(get(i + 2, "key"));
    }
    while (server.counts().unsentBytes == 0) usleep(1'000);
    honest.send(gets(20, "key"));
    checkValues(honest.responses(20), 20, value);
    for (const auto& client : slow) checkValues(client->responses(count), count, value);
  }
}

TEST_EACH_IO("a client that closes its sending side still gets all responses") {
  const std::string value(VALUE_BYTES_MAX, 'v');
  Server server(io);
  Client client(server);
  client.send(set(1, "key", value));
  client.responses(1);
  client.send(gets(40, "key"));
  client.finish();
  checkValues(client.all(), 40, value);
}

TEST_EACH_IO("clients that connect and disconnect at any moment get only their own responses") {
  check::Random random;
  Server server(io);
  std::vector<std::pair<std::string, std::unique_ptr<Client>>> clients(40);
  for (uint32_t iteration = 0; iteration < 1'000; iteration++) {
    auto& [key, client] = clients[random.below(static_cast<uint32_t>(clients.size()))];
    if (client == nullptr) {
      key = "key " + std::to_string(iteration);
      client = std::make_unique<Client>(server);
      client->send(set(1, key, key + std::string(random.below(4) == 0 ? 30'000 : 10, 'v')));
      client->responses(1);
    }
    const uint32_t count = 1 + random.below(20);
    client->send(gets(count, key));
    if (random.below(4) == 0) {
      if (random.below(2) == 0) client->breakOff();
      client.reset();
      continue;
    }
    for (const Response& response : client->responses(count)) CHECK(response.value.compare(0, key.size(), key) == 0);
  }
  server.hangUpAll();
  for (const auto& [key, client] : clients) CHECK(client == nullptr || client->all().empty());
  while (server.counts().open > 0) usleep(1'000);
}

TEST_EACH_IO("a loop that ends has sent all responses, and closes all connections") {
  auto server = std::make_unique<Server>(io);
  Client client(*server);
  Client idle(*server);
  client.send(gets(10, "no such key"));
  CHECK(client.responses(10).size() == 10);
  server.reset();
  CHECK(client.all().empty() && idle.all().empty());
}

TEST_MAIN
