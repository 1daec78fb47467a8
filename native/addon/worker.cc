// The class NativeWorker: one worker of a store, its engine, and the thread with its sockets.
#include <utility>

#include "classes.h"
#include "worker_box.h"

namespace henge {

namespace {

// The session's clock. If the store's clocks are set by hand, this one follows them.
Clock clockOf(const View& view) {
  if (!view.manualClock) return monotonicNs;
  return [&view] { return steadyMs(view) * 1'000'000; };
}

void callOnNews(napi_env env, napi_value onNews, void*, void*) {
  // Both are null when the environment is about to end.
  if (env == nullptr || onNews == nullptr) return;
  napi_value nothing = nullptr;
  napi_get_undefined(env, &nothing);
  if (napi_call_function(env, nothing, onNews, 0, nullptr, nullptr) != napi_pending_exception) return;
  // An exception must end the process. By default Node would print a warning and go on.
  napi_value error = nullptr;
  napi_get_and_clear_last_exception(env, &error);
  napi_fatal_exception(env, error);
}

}  // namespace

WorkerBox::WorkerBox(napi_env env, std::shared_ptr<Memory> memory, std::unique_ptr<Worker> worker)
    : env_(env),
      memory_(std::move(memory)),
      worker_(std::move(worker)),
      engine_(std::make_unique<Engine>(*worker_, memory_->valueBytesMax(), clockOf(memory_->view()), tape_)) {}

void WorkerBox::close() {
  loop_.reset();
  if (onNews_ != nullptr) napi_release_threadsafe_function(std::exchange(onNews_, nullptr), napi_tsfn_abort);
  survey.reset();
  engine_.reset();
  worker_.reset();
  memory_.reset();
}

bool WorkerBox::serve(const EngineLimits& limits, Io io, std::shared_ptr<const Certificates> certificates,
                      napi_value onNews) {
  const napi_value name = makeText(env_, "henge news");
  const napi_status status = napi_create_threadsafe_function(env_, onNews, nullptr, name, 0, 1, nullptr, nullptr,
                                                             nullptr, callOnNews, &onNews_);
  if (status != napi_ok) {
    napi_throw_type_error(env_, nullptr, "onNews must be a function");
    return false;
  }
  loop_ = std::make_unique<Loop>(*engine_, lock_, memory_->incarnation(), std::move(certificates), [this] {
    if (!isTold_.exchange(true)) napi_call_threadsafe_function(onNews_, nullptr, napi_tsfn_nonblocking);
  });
  engine_->session().logger().addressOf = [this](int32_t number) { return loop_ ? loop_->addressOf(number) : ""; };
  engine_->limit(limits);
  if (loop_->start(io)) return true;
  throwCoded(env_, "EMFILE", "The thread that serves connections cannot be started: too many open files");
  return false;
}

namespace {

napi_value close(const Call&, WorkerBox& box) {
  box.close();
  return nullptr;
}

napi_value abandon(const Call&, WorkerBox& box) {
  box.worker().store().abandon();
  box.close();
  return nullptr;
}

}  // namespace

void defineWorker(napi_env env) {
  std::vector<Method> methods = connectionMethods();
  for (const Method& one : slotMethods()) methods.push_back(one);
  for (const Method& one : streamMethods()) methods.push_back(one);
  for (const Method& one : heartbeatMethods()) methods.push_back(one);
  for (const Method& one : usageMethods()) methods.push_back(one);
  for (const Method& one : socketMethods()) methods.push_back(one);
  methods.push_back({"close", method<WorkerBox, close>});
  methods.push_back({"abandon", unlocked<abandon>});
  defineClass(env, Class::WORKER, "NativeWorker", methods);
}

napi_value makeWorker(napi_env env, const std::shared_ptr<Memory>& memory) {
  Failure failure;
  std::unique_ptr<Worker> worker = Worker::open(*memory, &failure);
  if (worker == nullptr) {
    throwCoded(env, failure.code, failure.message);
    return nullptr;
  }
  return makeObject(env, Class::WORKER, std::make_unique<WorkerBox>(env, memory, std::move(worker)));
}

}  // namespace henge
