// Does the TLS handshakes of accepted connections, on a thread of its own. A handshake takes as long as a thousand
// requests or more, and strangers can cause any number of them.
//
// Work goes only to handshakes that can still finish. Begun ones come first, and a new one is skipped if its client has
// left. New ones begin in the order of their arrival until a client leaves the queue. The oldest are then about to give
// up too, so the newest go first until the queue is empty. That also lets a peer's next dial pass a crowd of clients.
#pragma once

#include <semaphore.h>

#include <atomic>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "../../tls/tls_stream.h"

namespace henge {

// One step of a handshake. Its thread takes bytes from the front of `input`, and fills `output` with those to be sent.
struct HandshakeStep {
  int32_t connection;
  std::unique_ptr<TlsStream> stream;
  std::string input;
  std::string output;
  std::string address;  // of the other end, which may be gone when the step is done
};

class Handshakes {
 public:
  // `onDone` is called on the thread when takeDone() has something.
  explicit Handshakes(std::function<void()> onDone);
  ~Handshakes();
  Handshakes(const Handshakes&) = delete;
  Handshakes& operator=(const Handshakes&) = delete;

  // Queues the first step of a handshake. Returns its ticket, which is never 0.
  uint64_t begin(HandshakeStep step);
  // Forgets a first step, unless the thread has taken it.
  void cancel(uint64_t ticket);
  // Queues a later step.
  void resume(HandshakeStep step);
  std::vector<HandshakeStep> takeDone();

 private:
  void run();
  HandshakeStep takeNext();

  const std::function<void()> onDone_;
  sem_t hasNews_;  // posted for each queued step. A condition variable would tie the addon to newer systems
  std::atomic<bool> isEnding_{false};
  std::mutex mutex_;
  std::deque<HandshakeStep> begun_;
  std::map<uint64_t, HandshakeStep> fresh_;  // by ticket
  uint64_t lastTicket_ = 0;
  bool isNewestFirst_ = false;
  std::vector<HandshakeStep> done_;
  std::thread thread_;
};

}  // namespace henge
