// Does the TLS handshakes of accepted connections, on a thread of its own. A handshake takes as long as a thousand
// requests or more, and strangers can cause any number of them.
#pragma once

#include <semaphore.h>

#include <atomic>
#include <cstdint>
#include <deque>
#include <functional>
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

  void begin(HandshakeStep step);
  std::vector<HandshakeStep> takeDone();

 private:
  void run();

  const std::function<void()> onDone_;
  sem_t hasNews_;  // counts the steps that wait. A condition variable would tie the addon to newer systems
  std::atomic<bool> isEnding_{false};
  std::mutex mutex_;
  std::deque<HandshakeStep> waiting_;
  std::vector<HandshakeStep> done_;
  std::thread thread_;
};

}  // namespace henge
