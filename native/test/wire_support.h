// Fixtures for the tests of the wire: frames, golden vectors, and a node with one worker on a small real store.
#pragma once

#include <cstdint>
#include <deque>
#include <fstream>
#include <memory>
#include <sstream>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "../commands/worker.h"
#include "../server/sessions/session.h"
#include "../store/bytes.h"
#include "../store/memory.h"
#include "support/world.h"

namespace wire {

using henge::protocol::Status;

inline constexpr uint8_t NOOP = 0x00;
inline constexpr uint8_t GET = 0x01;
inline constexpr uint8_t SET = 0x02;
inline constexpr uint8_t DELETE = 0x03;
inline constexpr uint8_t TOUCH = 0x04;
inline constexpr uint8_t INCREMENT = 0x05;
inline constexpr uint8_t APPEND = 0x06;
inline constexpr uint8_t LOCK = 0x0a;
inline constexpr uint8_t UNLOCK = 0x0b;
inline constexpr uint8_t SCAN = 0x07;
inline constexpr uint8_t CLEAR = 0x08;
inline constexpr uint8_t STATS = 0x23;
inline constexpr uint8_t AUTHENTICATE = 0x24;
inline constexpr uint8_t WATCH = 0x26;
inline constexpr uint8_t HANDOVER = 0x46;
inline constexpr uint8_t PROBE = 0x47;

struct Frame {
  uint8_t opcode = 0;
  uint32_t id = 1;
  std::string extras = {};
  std::string key = {};
  std::string value = {};
  uint8_t flags = 0;
  uint16_t deadlineMs = 0;
  uint8_t encoding = 0;
};

template <typename T>
std::string bytesOf(T value) {
  return std::string(reinterpret_cast<const char*>(&value), sizeof value);
}

inline std::string encode(const Frame& frame) {
  const size_t length = 12 + frame.extras.size() + frame.key.size() + frame.value.size();
  return bytesOf(static_cast<uint32_t>(length)) + bytesOf(frame.opcode) + bytesOf(frame.flags) +
         bytesOf(frame.deadlineMs) + bytesOf(frame.id) + bytesOf(static_cast<uint16_t>(frame.key.size())) +
         bytesOf(static_cast<uint8_t>(frame.extras.size())) + bytesOf(frame.encoding) + frame.extras + frame.key +
         frame.value;
}

inline std::string hello(uint8_t role = 0, uint32_t id = 1, uint32_t features = 0) {
  std::string extras = std::string("HNGE\x01\x01\0\0", 8) + bytesOf(features);
  extras[6] = static_cast<char>(role);
  return encode({0x20, id, extras, "test"});
}

inline std::string set(uint32_t id, const std::string& key, const std::string& value, uint8_t flags = 0,
                       uint64_t ttlMs = 0, uint16_t deadlineMs = 0) {
  return encode({SET, id, bytesOf(ttlMs), key, value, flags, deadlineMs});
}
inline std::string get(uint32_t id, const std::string& key, uint8_t flags = 0, uint16_t deadlineMs = 0) {
  return encode({GET, id, "", key, "", flags, deadlineMs});
}

struct Response {
  uint8_t status;
  uint8_t hints;
  uint8_t encoding;
  uint32_t id;
  std::string extras;
  std::string value;
};

inline bool is(const Response& response, Status status, uint32_t id) {
  return response.status == static_cast<uint8_t>(status) && response.id == id;
}

// Splits an output into its responses, and fails if the last one is incomplete.
inline std::vector<Response> parseResponses(std::string_view output) {
  std::vector<Response> all;
  while (!output.empty()) {
    CHECK(output.size() >= 12);
    const size_t frameBytes = 4 + size_t{henge::load<uint32_t>(output.data())};
    const uint8_t extrasBytes = henge::load<uint8_t>(output.data() + 7);
    CHECK(frameBytes <= output.size());
    CHECK(12 + size_t{extrasBytes} <= frameBytes);
    all.push_back({henge::load<uint8_t>(output.data() + 4), henge::load<uint8_t>(output.data() + 5),
                   henge::load<uint8_t>(output.data() + 6), henge::load<uint32_t>(output.data() + 8),
                   std::string(output.substr(12, extrasBytes)),
                   std::string(output.substr(12 + size_t{extrasBytes}, frameBytes - 12 - extrasBytes))});
    output.remove_prefix(frameBytes);
  }
  return all;
}

// Checks that there is only one response, with this status and id, and returns its value.
inline std::string onlyOf(const std::vector<Response>& responses, Status status, uint32_t id) {
  CHECK(responses.size() == 1);
  CHECK(is(responses[0], status, id));
  return responses[0].value;
}

// One entry of test/vectors/NAME.json. Entries are flat, and all values are kept as text.
using Vector = std::unordered_map<std::string, std::string>;

// The text between the quotes or before the comma. No vector has escapes or nested values.
inline std::string scalarAt(const std::string& json, size_t at) {
  if (json[at] == '"') return json.substr(at + 1, json.find('"', at + 1) - at - 1);
  return json.substr(at, json.find_first_of(",\n}", at) - at);
}

inline std::vector<Vector> vectors(const std::string& name) {
  std::ifstream file("test/vectors/" + name + ".json");
  std::stringstream text;
  text << file.rdbuf();
  const std::string json = text.str();
  std::vector<Vector> all;
  for (size_t at = json.find_first_of("{\""); at != std::string::npos; at = json.find_first_of("{\"", at)) {
    if (json[at] == '{') {
      all.emplace_back();
      at++;
      continue;
    }
    const std::string field = scalarAt(json, at);
    const size_t valueAt = at + field.size() + 4;  // two quotes, a colon and a space
    all.back()[field] = scalarAt(json, valueAt);
    at = json.find('\n', valueAt);
  }
  CHECK(!all.empty());
  return all;
}

inline std::string unhex(const std::string& hex) {
  std::string bytes;
  for (size_t i = 0; i < hex.size(); i += 2) bytes += static_cast<char>(std::stoi(hex.substr(i, 2), nullptr, 16));
  return bytes;
}

inline std::string hex(std::string_view bytes) {
  std::string text;
  for (const char byte : bytes) {
    text += "0123456789abcdef"[static_cast<uint8_t>(byte) >> 4];
    text += "0123456789abcdef"[static_cast<uint8_t>(byte) & 15];
  }
  return text;
}

inline uint32_t number(const Vector& vector, const char* field) {
  return static_cast<uint32_t>(std::stoul(vector.at(field)));
}

constexpr uint32_t VALUE_BYTES_MAX = 64 * 1024;

// A node with one worker. Its clocks stand still unless a test moves them. The first node of `replicaSet` leads all
// slots.
class Node {
 public:
  explicit Node(uint16_t number = 1, const std::string& replicaSet = "1") : number_(number) {
    henge::MemoryOptions options;
    options.bytes = 16 * 1024 * 1024;
    options.valueBytesMax = VALUE_BYTES_MAX;
    options.nodeName = std::string(1, static_cast<char>('a' + number - 1));
    options.nodeNumber = number;
    options.hashSeed = 7;
    options.manualClock = true;
    memory_ = check::openMemory(options, replicaSet);
    worker_ = check::openWorker(*memory_);
    const henge::View* view = &memory_->view();
    const auto clock = [view] { return henge::nowMs(*view) * 1'000'000; };
    session_ = std::make_unique<henge::Session>(*worker_, VALUE_BYTES_MAX, clock);
    output_.resize(session_->outputBytesMin());
  }

  uint16_t number() const { return number_; }
  henge::Session& session() { return *session_; }
  henge::Worker& worker() { return *worker_; }
  henge::Copies& copies() { return worker().copies(); }
  henge::Memory& memory() { return *memory_; }
  // Installs an epoch with this replica set, such as "1 2 3".
  void install(uint32_t epoch, const std::string& replicaSet, bool isFounding = true) {
    const auto rf = static_cast<uint32_t>(replicaSet.size() + 1) / 2;
    const auto made = replica_sets::epochOf(henge::protocol::SLOTS, epoch, rf, replicaSet, isFounding);
    CHECK(worker_->copies().slots.install(made.installation()));
  }
  void pass(uint64_t ms) { memory_->setClock(henge::nowMs(memory_->view()) + ms); }

  // Opens a client connection that has said hello and was accepted.
  int32_t open() {
    takeAllControl();
    const int32_t connection = session_->connect();
    CHECK(connection >= 0);
    CHECK(execute(connection, hello(henge::protocol::Role::CLIENT)).empty());
    CHECK(session_->takeControl().size() == 1);
    session_->greet(connection, henge::protocol::Role::CLIENT);
    return connection;
  }
  // Opens a connection from another node that has proved its knowledge of the secret.
  int32_t openPeer(uint16_t node) {
    takeAllControl();
    const int32_t connection = session_->connect();
    CHECK(execute(connection, hello(henge::protocol::Role::PEER)).empty());
    CHECK(execute(connection, encode({AUTHENTICATE, 2, "", "", "proof"})).empty());
    CHECK(session_->takeControl().size() == 2);
    session_->greet(connection, henge::protocol::Role::PEER, node);
    return connection;
  }

  // Lets time pass, and tells the session.
  void wait(uint64_t ms) {
    pass(ms);
    session_->tick();
  }

  // Takes all control frames. The session returns one frame per client at a time.
  void takeAllControl() {
    while (!session_->takeControl().empty()) continue;
  }

  // Runs one execute(). The input is freed afterwards, so that AddressSanitizer detects views that are kept too long.
  std::string execute(int32_t connection, std::string_view input) {
    const std::vector<char> block(input.begin(), input.end());
    const henge::Outcome outcome =
        session_->execute(connection, {block.data(), block.size()}, {output_.data(), output_.size()});
    flags = outcome.flags;
    return std::string(output_.data(), outcome.bytes);
  }
  std::vector<Response> ask(int32_t connection, std::string_view input) {
    return parseResponses(execute(connection, input));
  }
  // Runs execute() until no output is held back.
  std::string executeAll(int32_t connection, std::string_view input) {
    std::string all = execute(connection, input);
    while ((flags & henge::OutputFlag::MORE) != 0) all += execute(connection, {});
    return all;
  }

  // Returns the connection with the next output; -1 if there is none.
  int32_t next(std::string* bytes) {
    session_->sendOwed([this](int32_t connection, std::string_view frames) { owed_.emplace_back(connection, frames); });
    if (owed_.empty()) return -1;
    const int32_t connection = owed_.front().first;
    *bytes = std::move(owed_.front().second);
    owed_.pop_front();
    return connection;
  }

  uint32_t flags = 0;  // OutputFlags of the last execute()

 private:
  const uint16_t number_;
  std::unique_ptr<henge::Memory> memory_;
  std::unique_ptr<henge::Worker> worker_;
  std::unique_ptr<henge::Session> session_;
  std::vector<char> output_;
  std::deque<std::pair<int32_t, std::string>> owed_;
};

}  // namespace wire
