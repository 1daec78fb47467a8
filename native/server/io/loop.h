// Drives an engine on a thread of its own, the I/O thread. It works in rounds: it takes the bytes that have arrived,
// lets the engine run them, sends the responses, and waits. Sockets (sockets.h) read and write the bytes. The loop does
// the rest: listening, accepting, timers, and requests of other threads.
//
// The I/O thread alone reads, writes and closes the sockets. Other threads give it sockets by listen() and adopt(), and
// call wake() after they have told the engine something. The thread holds the engine's lock while a time slice runs,
// and never while it waits.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "../../tls/certificates.h"
#include "../engine/engine.h"
#include "../engine/lock.h"
#include "connection_sharing.h"
#include "descriptor_reserve.h"
#include "encryption.h"
#include "sockets.h"

namespace henge {

enum class Io { EPOLL, IO_URING };

struct FailedHandshakes {
  std::string address;  // empty: unknown, or several
  std::string reason;   // in OpenSSL's words
  uint32_t count;
};

// Connections that were turned away before the engine could serve them.
struct Refusals {
  uint32_t outOfDescriptors = 0;
  std::vector<FailedHandshakes> handshakes;
};

class Loop {
 public:
  // `memory` is the incarnation of the node's memory. With certificates, accepted connections must use TLS. `onNews` is
  // called on the I/O thread when the engine has news.
  Loop(Engine& engine, EngineLock& lock, const std::string& memory, std::shared_ptr<const Certificates> certificates,
       std::function<void()> onNews);
  // Ends the thread and closes all sockets.
  ~Loop();
  Loop(const Loop&) = delete;
  Loop& operator=(const Loop&) = delete;

  // Starts the thread. Uses epoll if the kernel refuses io_uring. False: the system has no descriptor left.
  bool start(Io io);
  // The one in use, after start().
  Io io() const { return io_; }

  // The caller of these holds the lock. listen() and adopt() take the descriptor over.
  void listen(int descriptor) { listenFor(descriptor, Speaks::HENGE); }
  void listenRedis(int descriptor) { listenFor(descriptor, Speaks::REDIS); }
  void listenRedisCluster(int descriptor) { listenFor(descriptor, Speaks::REDIS_CLUSTER); }
  void stopListening();
  // Serves a connection of the engine by this socket. `stream`, if any, encrypts it.
  void adopt(int32_t connection, int descriptor, std::unique_ptr<TlsStream> stream);
  // Opens a connection to the worker at `workerIndex`, for a feed. -1: it could not be opened.
  int32_t dialSibling(uint32_t workerIndex);
  // The IP address of the other end; empty: it has none, or the connection has ended.
  std::string addressOf(int32_t connection);
  // -1: the connection has ended.
  int descriptorOf(int32_t connection) { return sockets_->descriptorOf(connection); }
  // Whether the connection must not stay as a client's, because its descriptor is kept for nodes. Counts the refusal.
  bool refusesClient(int32_t connection);
  // Those since the last call.
  Refusals takeRefusals();
  // nullptr: the connection does not use TLS.
  const TlsStream* streamOf(int32_t connection) { return encryption_ ? encryption_->streamOf(connection) : nullptr; }
  void wake();

 private:
  struct Newcomer {
    int32_t connection;
    int descriptor;
    std::unique_ptr<TlsStream> stream;
  };
  struct Listener {
    int descriptor;
    Speaks speaks;
    bool isPaused = false;
  };

  void listenFor(int descriptor, Speaks speaks);
  // For how long the thread has not been idle: its processor time, and its waits for the lock.
  uint64_t busyNs() const;
  bool open(Io io);
  void run();
  void acceptAll(Listener& listener);
  void takePassed();
  void serve(int descriptor, Speaks speaks);
  void refuseRedis(int descriptor);
  void refuseOne(Listener& listener);
  void noteShortage();
  void noteFailure(const std::string& address, const std::string& reason);
  void keepReserve(uint64_t nowMs);
  void place(Newcomer newcomer);
  void takeIn();
  int endRound();
  void runTicks(uint64_t nowMs);
  int idleMs(uint64_t nowMs) const;

  Engine& engine_;
  EngineLock& lock_;
  const std::shared_ptr<const Certificates> certificates_;
  const std::function<void()> onNews_;
  const ConnectionSharing neighbours_;
  int wakeUp_ = -1;
  int spare_ = -1;  // a descriptor to free when the process has none left, so that one connection can be refused
  std::unique_ptr<Sockets> sockets_;
  std::unique_ptr<Encryption> encryption_;  // if there are certificates
  Io io_ = Io::EPOLL;
  std::vector<Listener> listeners_;
  uint64_t nextTickMs_ = 0;  // a multiple of TICK_MS, so that ticks fire together with JavaScript's timers
  int arrivals_ = 0;         // connections of this round that met the reserve of descriptors
  uint64_t reserveDueMs_ = 0;
  std::thread thread_;
  std::atomic<bool> isWoken_{false};
  std::atomic<bool> isEnding_{false};

  // Under the lock.
  std::vector<Newcomer> newcomers_;
  std::vector<Listener> newListeners_;
  bool isDeaf_ = false;
  DescriptorReserve reserve_;  // changed only by the I/O thread, which may read it without the lock
  Refusals refusals_;
};

}  // namespace henge
