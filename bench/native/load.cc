// How it works: each connection has places for its requests in flight. A response frees its place, found by id or by
// the order of sending. All places freed by a batch of responses are filled again in one write, like a pipelining
// client does it. The clock is read once per batch: two reads per request would take a third of the generator's time at
// depth 32.
//
// Key i is "key:" and 16 digits, and its value is the key with padding. Every hit is checked for its length and its
// key, so a response to the wrong request counts as failed.
#include "load.h"

#include <sys/epoll.h>

#include <array>
#include <cstdio>
#include <cstring>
#include <ctime>
#include <map>
#include <memory>
#include <vector>

#include "histogram.h"
#include "socket.h"

namespace henge::bench {

namespace {

constexpr size_t KEY_BYTES = 20;
constexpr size_t FILL_DEPTH = 64;
constexpr size_t FEW_CONNECTIONS = 1'000;
// The run fails if no response arrives for this long.
constexpr int SILENCE_MS_MAX = 5'000;
constexpr size_t EVENTS_MAX = 256;
// The generator looks for responses this long before it sleeps. Waking it would be the work of the server's processor,
// while a caller on another machine is woken by its own.
constexpr uint64_t AWAKE_NS = 200'000;

uint64_t nowNs() {
  timespec time{};
  clock_gettime(CLOCK_MONOTONIC, &time);
  return static_cast<uint64_t>(time.tv_sec) * 1'000'000'000U + static_cast<uint64_t>(time.tv_nsec);
}

double seconds(uint64_t ns) { return static_cast<double>(ns) / 1e9; }

// Xorshift64* (Vigna 2016): cheap, and good enough to draw keys.
class Random {
 public:
  explicit Random(uint64_t seed) : state_(seed * 0x9e3779b97f4a7c15U + 1) {}
  uint64_t next() {
    state_ ^= state_ >> 12;
    state_ ^= state_ << 25;
    state_ ^= state_ >> 27;
    return state_ * 0x2545f4914f6cdd1dU;
  }
  size_t below(size_t bound) { return static_cast<size_t>(((next() >> 32) * bound) >> 32); }
  bool happens(double share) { return static_cast<double>(next() >> 11) < share * 9007199254740992.0; }

 private:
  uint64_t state_;
};

using Key = std::array<char, KEY_BYTES>;

// The keys of each port.
std::map<int, std::vector<Key>> makeKeys(const LoadOptions& options) {
  std::map<int, std::vector<Key>> keys;
  for (size_t index = 0; index < options.keys; index++) {
    char text[KEY_BYTES + 8];
    std::snprintf(text, sizeof text, "key:%016zu", index);
    const int port = options.ports.empty() ? options.port : options.ports[index];
    std::memcpy(keys[port].emplace_back().data(), text, KEY_BYTES);
  }
  return keys;
}

struct Place {
  const Key* key = nullptr;
  uint64_t sentNs = 0;
};

struct Connection {
  Connection(const LoadOptions& options, const Dialect& dialect, int port, const std::vector<Key>& keysOfPort)
      : socket(options.host, port, dialect, false, options.certificates, options.connections > FEW_CONNECTIONS),
        keys(keysOfPort),
        places(options.depth) {}

  Socket socket;
  const std::vector<Key>& keys;
  size_t nextToFill = 0;
  std::vector<Place> places;
  size_t oldest = 0;  // ordered dialects: the place of the next response
  std::string out;
  bool isWaitingToSend = false;
};

class Load {
 public:
  Load(const Dialect& dialect, const LoadOptions& options)
      : dialect_(dialect), options_(options), keys_(makeKeys(options)), value_(options.valueBytes, 'v') {
    poll_ = epoll_create1(0);
    for (const auto& [port, keys] : keys_) {
      for (size_t index = 0; index < options.connections; index++) connect(port, keys);
    }
  }

  // Runs until the time is over, or, when filling, until every key has been set.
  void run(bool isFilling) {
    isFilling_ = isFilling;
    startNs_ = nowNs();
    measuredFromNs_ = startNs_ + static_cast<uint64_t>(options_.warmUpSeconds * 1e9);
    endNs_ = isFilling ? UINT64_MAX : measuredFromNs_ + static_cast<uint64_t>(options_.seconds * 1e9);
    nowNs_ = startNs_;
    for (auto& connection : connections_) {
      for (size_t place = 0; place < options_.depth; place++) request(*connection, place);
      flush(*connection);
    }
    while (inFlight_ > 0) iterate();
    stoppedNs_ = nowNs();
  }

  void reportFill() const {
    std::printf("{\"operations\":%llu,\"seconds\":%.6f,\"failed\":%llu}\n", big(all_),
                seconds(stoppedNs_ - startNs_), big(failed_));
  }

  void reportLoad() const {
    const auto microseconds = [this](double share) { return static_cast<double>(latency_.percentile(share)) / 1e3; };
    std::printf("{\"operations\":%llu,\"operationsAll\":%llu,\"seconds\":%.6f,\"misses\":%llu,\"failed\":%llu,"
                "\"busy\":%llu,\"p50\":%.3f,\"p90\":%.3f,\"p99\":%.3f,\"p999\":%.3f,\"max\":%.3f,\"histogram\":[",
                big(measured_), big(all_), options_.seconds, big(misses_), big(failed_), big(busy_),
                microseconds(0.5), microseconds(0.9), microseconds(0.99), microseconds(0.999),
                static_cast<double>(latency_.max()) / 1e3);
    const char* separator = "";
    latency_.each([&separator](uint64_t nanoseconds, uint64_t count) {
      std::printf("%s%.3f,%llu", separator, static_cast<double>(nanoseconds) / 1e3, big(count));
      separator = ",";
    });
    std::printf("]}\n");
  }

 private:
  static unsigned long long big(uint64_t number) { return static_cast<unsigned long long>(number); }

  void connect(int port, const std::vector<Key>& keys) {
    connections_.push_back(std::make_unique<Connection>(options_, dialect_, port, keys));
    epoll_event event{};
    event.events = EPOLLIN;
    event.data.ptr = connections_.back().get();
    epoll_ctl(poll_, EPOLL_CTL_ADD, connections_.back()->socket.descriptor(), &event);
  }

  void iterate() {
    epoll_event events[EVENTS_MAX];
    int ready = 0;
    for (const uint64_t untilNs = nowNs() + AWAKE_NS; ready == 0 && nowNs() < untilNs;) {
      ready = epoll_wait(poll_, events, EVENTS_MAX, 0);
    }
    if (ready == 0) ready = epoll_wait(poll_, events, EVENTS_MAX, SILENCE_MS_MAX);
    if (ready == 0) fail(std::to_string(inFlight_) + " requests were not answered within 5 s");
    for (int index = 0; index < ready; index++) {
      auto& connection = *static_cast<Connection*>(events[index].data.ptr);
      if ((events[index].events & (EPOLLIN | EPOLLHUP | EPOLLERR)) != 0) readReplies(connection);
      flush(connection);
    }
  }

  // Hot path: runs once per batch of responses. Does not allocate once the buffers have grown.
  void readReplies(Connection& connection) {
    if (!connection.socket.receive()) return;
    nowNs_ = nowNs();
    Reply reply;
    for (size_t bytes = 0; (bytes = dialect_.read(connection.socket.input(), &reply)) > 0;) {
      const size_t place = placeOf(connection, reply);
      count(connection.places[place], reply);
      connection.socket.consume(bytes);
      request(connection, place);
    }
  }

  size_t placeOf(Connection& connection, const Reply& reply) const {
    if (!dialect_.isOrdered()) return (reply.id - 1) % options_.depth;
    const size_t place = connection.oldest;
    connection.oldest = (place + 1) % options_.depth;
    return place;
  }

  void count(const Place& place, const Reply& reply) {
    inFlight_--;
    // Another worker was descheduled while it held a lock. A client would send the request again.
    if (!isFilling_ && reply.outcome == Outcome::FAILED && reply.bytes == "busy") {
      busy_++;
      return;
    }
    all_++;
    if (!isRight(place, reply)) failed_++;
    if (nowNs_ < measuredFromNs_ || nowNs_ >= endNs_) return;
    measured_++;
    misses_ += reply.outcome == Outcome::MISS ? 1 : 0;
    latency_.add(nowNs_ - place.sentNs);
  }

  bool isRight(const Place& place, const Reply& reply) const {
    if (reply.outcome != Outcome::HIT) return reply.outcome != Outcome::FAILED;
    return reply.bytes.size() == options_.valueBytes &&
           std::memcmp(reply.bytes.data(), place.key->data(), KEY_BYTES) == 0;
  }

  void request(Connection& connection, size_t place) {
    const size_t keys = connection.keys.size();
    if (isFilling_ ? connection.nextToFill == keys : nowNs_ >= endNs_) return;
    const Key& key = connection.keys[isFilling_ ? connection.nextToFill++ : random_.below(keys)];
    connection.places[place] = {&key, nowNs_};
    const std::string_view name(key.data(), KEY_BYTES);
    const uint32_t id = idOf(place);
    if (isFilling_ || random_.happens(options_.setShare)) {
      value_.replace(0, KEY_BYTES, name);
      dialect_.set(&connection.out, id, name, value_);
    } else {
      dialect_.get(&connection.out, id, name);
    }
    inFlight_++;
  }

  // Ids keep growing, so that none is reused while a response to it may still come. An id modulo the depth is its
  // place.
  uint32_t idOf(size_t place) {
    const uint32_t depth = static_cast<uint32_t>(options_.depth);
    generation_ = (generation_ + 1) % (UINT32_MAX / depth - 1);
    return generation_ * depth + static_cast<uint32_t>(place) + 1;
  }

  void flush(Connection& connection) {
    if (connection.out.empty()) return;
    const bool isWaiting = !connection.socket.send(&connection.out);
    if (isWaiting == connection.isWaitingToSend) return;
    connection.isWaitingToSend = isWaiting;
    epoll_event event{};
    event.events = isWaiting ? EPOLLIN | EPOLLOUT : EPOLLIN;
    event.data.ptr = &connection;
    epoll_ctl(poll_, EPOLL_CTL_MOD, connection.socket.descriptor(), &event);
  }

  const Dialect& dialect_;
  const LoadOptions& options_;
  const std::map<int, std::vector<Key>> keys_;
  std::string value_;
  Random random_{options_.seed};
  std::vector<std::unique_ptr<Connection>> connections_;
  int poll_ = -1;

  bool isFilling_ = false;
  uint32_t generation_ = 0;
  uint64_t startNs_ = 0;
  uint64_t measuredFromNs_ = 0;
  uint64_t endNs_ = 0;
  uint64_t nowNs_ = 0;
  uint64_t stoppedNs_ = 0;

  size_t inFlight_ = 0;
  uint64_t all_ = 0;
  uint64_t measured_ = 0;
  uint64_t misses_ = 0;
  uint64_t failed_ = 0;
  uint64_t busy_ = 0;
  Histogram latency_;
};

}  // namespace

void fill(const Dialect& dialect, const LoadOptions& options) {
  LoadOptions filling = options;
  filling.connections = 1;
  filling.depth = FILL_DEPTH;
  Load run(dialect, filling);
  run.run(true);
  run.reportFill();
}

void load(const Dialect& dialect, const LoadOptions& options) {
  Load run(dialect, options);
  run.run(false);
  run.reportLoad();
}

}  // namespace henge::bench
