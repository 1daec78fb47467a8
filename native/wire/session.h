// Runs the requests of a worker's connections. A chunk of bytes goes in, and answers come out, in the order of the
// requests.
//
//   bytes ─▶ parser ─▶ Operation ×16 ─▶ Worker::prepare ─▶ Worker::execute ─▶ encoder ─▶ output
//                  │                                              └─▶ Leader ─▶ outboxes of links
//                  ├─▶ control frames, queued for JavaScript
//                  ├─▶ frames of other nodes ─▶ Follower
//   links' bytes ──┴─▶ answers ─▶ Leader ─▶ outboxes of the clients that wait for them
//
// It has no socket, no event loop and no clock of its own: the same code runs in the addon, in tests and in the fuzzer.
// Sixteen operations are parsed before the first one runs, so that the store can prefetch the memory of all of them at
// once. A chunk ends early, with MORE, when the output has no room for the largest answer, or when the chunk has taken
// its share of time.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "../store/worker.h"
#include "connection.h"
#include "encoder.h"
#include "follower.h"
#include "key_sample.h"
#include "leader.h"
#include "parser.h"
#include "watchers.h"

namespace henge {

namespace OutputFlag {
constexpr uint32_t MORE = 1;    // frames wait: send the output, then call execute() for this connection without bytes
constexpr uint32_t CLOSE = 2;   // send the output, then close the connection
constexpr uint32_t BEHIND = 4;  // the other node has a newer epoch; its frames wait until that is installed
}  // namespace OutputFlag

// A frame that JavaScript answers. Owns its bytes.
struct ControlFrame {
  int32_t connection;
  uint16_t node;  // number of the node that sent it; 0: a client
  uint32_t requestId;
  protocol::Opcode opcode;
  std::string extras;
  std::string key;
  std::string value;
};

struct Outcome {
  size_t bytes;         // written to the output
  uint32_t flags;       // OutputFlag
  uint32_t epochAhead;  // with BEHIND: the other node's epoch
};

// Under which name the time of an operation is counted.
constexpr Timed timedOf(protocol::Opcode opcode) {
  if (opcode == protocol::Opcode::REPLICATE) return Timed::REPLICATE;
  return static_cast<Timed>(static_cast<uint8_t>(opcode) - static_cast<uint8_t>(protocol::Opcode::GET));
}
static_assert(timedOf(protocol::Opcode::CLEAR) == Timed::CLEAR, "opcodes on keys and Timed have the same order");

class Session {
 public:
  // Nanoseconds of a clock that never goes back.
  using Clock = std::function<uint64_t()>;

  // Operations prepared together. Prefetching pays most with 8 to 16, and less with 64.
  static constexpr size_t BATCH = 16;
  // Room in the output for small answers, besides the largest one.
  static constexpr size_t ANSWERS_BYTES = 256 * 1024;
  // Room in the output for a chunk's last acknowledgement, and for the sentence with which a connection is closed.
  static constexpr size_t LAST_WORDS_BYTES = 2 * protocol::RESPONSE_HEADER_BYTES + sizeof(Sentence::text);
  // The longest that a chunk runs before other connections get their turn. Some hundred ordinary requests take as long.
  static constexpr uint64_t SLICE_NS = 100'000;
  // Steps of SCAN and CLEAR in one execute(): each may take as long as hundreds of reads.
  static constexpr uint32_t WALKS_MAX = 1;
  // Control frames of one connection that may wait for JavaScript; further ones are answered with BUSY. While
  // CONTROL_FRAMES_MAX wait in all, each client may have one, so that busy clients keep no others out.
  static constexpr size_t CONTROL_FRAMES_OF_ONE_MAX = 16;
  static constexpr size_t CONTROL_FRAMES_MAX = 1024;
  // The largest value of a client's control frame, which is copied for JavaScript. Operators' commands need 100 bytes.
  static constexpr size_t CONTROL_VALUE_BYTES_MAX = 4096;
  // Bytes that a connection may send after its HELLO and before the answer to it: some chunks of a socket.
  static constexpr size_t WAITING_BYTES_MAX = 256 * 1024;
  // Bytes that may arrive while a connection's frames wait. A paused socket delivers only what was under way.
  static constexpr size_t HELD_BYTES_MAX = 4 * 1024 * 1024;

  Session(Worker& worker, uint32_t valueBytesMax, Clock clock);
  Session(const Session&) = delete;
  Session& operator=(const Session&) = delete;

  // The number of a new connection; -1: the table is full.
  int32_t connect() { return connections_.add(); }
  // Whether the connection has sent HELLO, and AUTHENTICATE if need be, and waits for greet().
  bool awaitsGreeting(int32_t connection) {
    const Connection* found = connections_.find(connection);
    return found != nullptr && found->state == Connection::State::WAITING;
  }
  // Accepts the connection's HELLO. `node` is a peer's number, if it gave one. `rights` are a user's; nullptr:
  // everything is allowed. To run frames that came after the HELLO, call execute() without bytes.
  void greet(int32_t connection, uint8_t role, uint16_t node = 0, std::shared_ptr<const Rights> rights = nullptr);
  // Forgets the connection, its backlog and its control frames. If it was a link, clients that waited for its answers
  // may have to be answered: see sendOwed().
  void disconnect(int32_t connection);

  // Makes a connection that this worker opened, and that the other node has accepted, the link to that node. False:
  // the node has a link already, there is no room for one, or the connection has received bytes before.
  bool linkUp(int32_t connection, uint16_t node);
  Leader& leader() { return leader_; }
  const Leader& leader() const { return leader_; }
  size_t requestBytesMax() const { return frameBytesMax_; }
  Follower& follower() { return follower_; }
  Watchers& watchers() { return watchers_; }
  const Watchers& watchers() const { return watchers_; }
  std::vector<Busy> takeBusiest(size_t count) { return connections_.takeBusiest(count); }
  KeySample& keySample() { return keySample_; }
  // Received bytes that wait to be run: of one connection, and of all.
  size_t backlogBytes(int32_t connection);
  size_t backlogBytes() const { return backlogBytes_; }

  // The least size of the output for execute().
  size_t outputBytesMin() const { return ANSWERS_BYTES + frameBytesMax_ + LAST_WORDS_BYTES; }

  // Takes `input` as the connection's next bytes, and runs every complete frame. The connection must exist.
  // HOT: 16 operations at a time; allocates only to keep an incomplete frame at the end of the chunk.
  Outcome execute(int32_t connection, std::string_view input, Output output);
  // Keeps bytes of a connection whose turn it is not. The next execute() runs them.
  void hold(int32_t connection, std::string_view input);
  // Notes that the answers of the last execute() were sent. Returns the nanoseconds since execute() began.
  uint64_t sent();

  // The control frames that JavaScript is to answer next: all frames of nodes and of connections that are not greeted
  // yet, and one of each client, so that clients with many of them wait longest. The others are left to the next call.
  std::vector<ControlFrame> takeControl();
  bool hasControl() const { return !control_.empty(); }
  // Whether JavaScript has control frames or answers of other nodes to take.
  bool hasNews() const { return hasControl() || leader_.hasAnswers(); }

  // Calls send(connection, frames) for every connection that is sent frames besides the answers of its own chunks.
  void sendOwed(const std::function<void(int32_t, std::string_view)>& send);

  // Called about every 100 ms: does the store's background work, and ends requests that have waited too long.
  void tick();

 private:
  std::string_view runBacklog(std::string_view input);
  size_t run(std::string_view bytes) {
    return connection_->state == Connection::State::LINK ? runReplies(bytes) : runRequests(bytes);
  }
  size_t runRequests(std::string_view bytes);
  size_t runReplies(std::string_view bytes);
  size_t runOperations(size_t count);
  void runOperation(size_t index);
  bool runPeers(size_t index);
  bool runOther(size_t index, const Sentence& sentence);
  void runWatch(const Request& request, std::string_view prefixes);
  void runWalk(const Request& request, const Operation& operation);
  void queueControl(const Request& request, const Operation& operation);
  bool mayQueueControl() const;
  void answer(const Request& request, protocol::Status status) { out_ += encodeStatus(out_, request.id, status); }
  void refuse(const Request& request, std::string_view sentence) {
    out_ += encodeSentence(out_, request.id, protocol::Status::REFUSED, sentence);
  }
  void breakOff(uint32_t requestId, protocol::Status status, std::string_view sentence);
  void keep(std::string_view rest);
  void refuseExcess(size_t bytes);
  void countRequest(protocol::Opcode opcode) {
    worker_.counters().requests++;
    ran_[static_cast<size_t>(timedOf(opcode))]++;
  }
  bool hasRoom() const { return static_cast<size_t>(end_ - out_) >= frameBytesMax_ + hiddenBytes_; }
  bool isSliceOver() const { return clock_() - beganNs_ > SLICE_NS; }
  bool mayGoOn() const {
    return (flags_ & (OutputFlag::MORE | OutputFlag::CLOSE | OutputFlag::BEHIND)) == 0 && connection_->mayRun();
  }
  bool hasExpired(size_t index) const;

  Worker& worker_;
  const size_t frameBytesMax_;  // of requests and of answers, as the answer to HELLO says
  const Clock clock_;
  ConnectionTable connections_;
  Owed owed_;
  Leader leader_;
  Follower follower_;
  Watchers watchers_;
  KeySample keySample_;
  size_t backlogBytes_ = 0;
  std::vector<ControlFrame> control_;
  uint64_t controlTurn_ = 0;

  // The chunk that execute() is running.
  Connection* connection_ = nullptr;
  char* out_ = nullptr;
  char* end_ = nullptr;
  uint32_t flags_ = 0;
  uint32_t walks_ = 0;
  size_t hiddenBytes_ = 0;  // copied values that are not in the output; they count against its room, as work done
  uint64_t beganNs_ = 0;
  uint64_t nowMs_ = 0;
  std::array<uint32_t, TIMED> ran_ = {};  // requests that were answered in this chunk, by kind

  std::array<Request, BATCH> requests_;
  std::array<Operation, BATCH> operations_;
  std::array<size_t, BATCH> frameEnds_;  // the end of each frame in the bytes given to run()
};

}  // namespace henge
