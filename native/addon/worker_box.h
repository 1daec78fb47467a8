// The native part of a NativeWorker: the store's worker, its engine, and the thread that drives the engine. Without a
// thread, JavaScript drives it by receive() and deliver(), as the simulator does.
#pragma once

#include <atomic>
#include <memory>
#include <mutex>

#include "../commands/survey.h"
#include "../server/engine/engine.h"
#include "../server/engine/lock.h"
#include "../server/engine/recording_outlet.h"
#include "../server/io/loop.h"
#include "../server/io/socket_meter.h"
#include "call.h"

namespace henge {

// The memory outlives the worker, whichever of the two JavaScript drops first.
class WorkerBox final : public Box {
 public:
  static constexpr Class CLASS = Class::WORKER;
  WorkerBox(napi_env env, std::shared_ptr<Memory> memory, std::unique_ptr<Worker> worker);
  ~WorkerBox() override { close(); }

  // Ends the thread and closes the sockets. The caller must not hold the lock.
  void close();
  // False after it has thrown.
  bool isOpen() const { return require(env_, engine_ != nullptr, "The worker is closed"); }
  Memory& memory() { return *memory_; }
  Worker& worker() { return *worker_; }
  Copies& copies() { return worker().copies(); }
  Engine& engine() { return *engine_; }
  EngineLock& lock() { return lock_; }
  RecordingOutlet& tape() { return tape_; }

  // Starts the thread that serves the engine's sockets, and calls `onNews` whenever the engine has news. False after it
  // has thrown.
  bool serve(const EngineLimits& limits, Io io, std::shared_ptr<const Certificates> certificates, napi_value onNews);
  // nullptr before serve().
  Loop* loop() { return loop_.get(); }
  // Wakes the thread after JavaScript has told the engine something.
  void wake() {
    if (loop_ != nullptr) loop_->wake();
  }
  // JavaScript is taking the news: the next ones call `onNews` again.
  void newsAreTaken() { isTold_ = false; }

  // The walk that JavaScript is driving, if any.
  std::unique_ptr<Survey> survey;
  SocketMeter socketMeter;

 private:
  const napi_env env_;
  std::shared_ptr<Memory> memory_;
  std::unique_ptr<Worker> worker_;
  EngineLock lock_;
  RecordingOutlet tape_;
  std::unique_ptr<Engine> engine_;
  std::unique_ptr<Loop> loop_;
  napi_threadsafe_function onNews_ = nullptr;
  std::atomic<bool> isTold_{false};  // `onNews` was called, and JavaScript has not taken the news yet
};

// A worker's methods, which run without or under the engine's lock.
template <napi_value (*Function)(const Call&, WorkerBox&)>
napi_value whenOpen(const Call& call, WorkerBox& box) {
  return box.isOpen() ? Function(call, box) : nullptr;
}
template <napi_value (*Function)(const Call&, WorkerBox&)>
napi_value whenLocked(const Call& call, WorkerBox& box) {
  const std::lock_guard<EngineLock> hold(box.lock());
  return whenOpen<Function>(call, box);
}
template <napi_value (*Function)(const Call&, WorkerBox&)>
constexpr napi_callback unlocked = method<WorkerBox, whenOpen<Function>>;
template <napi_value (*Function)(const Call&, WorkerBox&)>
constexpr napi_callback locked = method<WorkerBox, whenLocked<Function>>;

// The methods of a worker: for connections (worker_connections.cc), slots and peers (worker_slots.cc), streams
// (worker_streams.cc), heartbeats (worker_heartbeats.cc), usage (worker_usage.cc), and sockets (worker_sockets.cc).
std::vector<Method> connectionMethods();
std::vector<Method> slotMethods();
std::vector<Method> streamMethods();
std::vector<Method> heartbeatMethods();
std::vector<Method> usageMethods();
std::vector<Method> socketMethods();

}  // namespace henge
