// Runs the frames of Henge's protocol that a client or another node has sent.
//
//   bytes ─▶ parser ─▶ Operation ×16 ─▶ Worker::prepare ─▶ Executor ─▶ encoder ─▶ output
//                  ├─▶ control frames, queued for JavaScript
//                  └─▶ frames of other nodes ─▶ Follower
//
// Sixteen operations are parsed before the first one runs, so that the store can prefetch the memory of all of them at
// once.
#pragma once

#include <array>

#include "../commands/executor.h"
#include "../commands/key_sample.h"
#include "chunk.h"
#include "control_queue.h"
#include "follower.h"
#include "watchers.h"

namespace henge {

class HengeRequests {
 public:
  // Steps of SCAN and CLEAR in one chunk: each may take as long as hundreds of reads.
  static constexpr uint32_t WALKS_MAX = 1;

  HengeRequests(Chunk& chunk, Executor& executor, ControlQueue& control, Watchers& watchers, KeySample& keySample)
      : chunk_(chunk), worker_(executor.worker()), executor_(executor), control_(control), watchers_(watchers),
        keySample_(keySample), follower_(worker_) {}

  Follower& follower() { return follower_; }
  // Runs the complete frames at the beginning of `bytes` while the chunk may go on; returns their length.
  size_t run(std::string_view bytes);
  // Writes the connection's last answer, and marks it as broken.
  void breakOff(uint32_t requestId, protocol::Status status, std::string_view sentence);

 private:
  bool parseNext(std::string_view bytes, size_t index, Sentence* sentence);
  size_t runOperations(size_t count);
  void runOperation(size_t index);
  bool runPeers(size_t index);
  bool runOther(size_t index, const Sentence& sentence);
  void runWatch(const Request& request, std::string_view prefixes);
  void runWalk(const Request& request, const Operation& operation);
  void queueControl(const Request& request, const Operation& operation);
  bool hasExpired(size_t index) const;
  void answer(const Request& request, protocol::Status status) {
    chunk_.out += encodeStatus(chunk_.out, request.id, status);
  }
  void refuse(const Request& request, std::string_view sentence) {
    chunk_.out += encodeSentence(chunk_.out, request.id, protocol::Status::REFUSED, sentence);
  }
  void countRequest(protocol::Opcode opcode) {
    worker_.counters().requests++;
    chunk_.ran[static_cast<size_t>(timedOf(opcode))]++;
  }

  Chunk& chunk_;
  Worker& worker_;
  Executor& executor_;
  ControlQueue& control_;
  Watchers& watchers_;
  KeySample& keySample_;
  Follower follower_;
  std::array<Request, Chunk::BATCH> requests_;
  std::array<Operation, Chunk::BATCH> operations_;
  std::array<size_t, Chunk::BATCH> frameEnds_;  // the end of each frame in the bytes given to run()
};

}  // namespace henge
