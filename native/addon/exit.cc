// A time limit for the exit of this process. Node's exit waits for every thread of libuv's pool, and nothing can
// interrupt one that is in a DNS look-up or waits for a disk.
#include <pthread.h>
#include <unistd.h>

#include <chrono>
#include <climits>
#include <memory>
#include <thread>

#include "call.h"
#include "classes.h"

namespace henge {

namespace {

struct Exit {
  int status = 0;
  int afterMs = 0;
};

void* exitLater(void* data) {
  const std::unique_ptr<Exit> planned(static_cast<Exit*>(data));
  std::this_thread::sleep_for(std::chrono::milliseconds(planned->afterMs));
  _exit(planned->status);
}

// exitWithin(ms, status). If the system gives no thread, the exit has no limit.
napi_value exitWithin(napi_env env, napi_callback_info info) {
  const Call call(env, info);
  Exit planned;
  if (!call.at(0, "ms").integer(0, INT_MAX, &planned.afterMs) || !call.at(1, "status").integer(0, 255, &planned.status))
    return nullptr;
  Exit* given = std::make_unique<Exit>(planned).release();
  pthread_t thread;
  if (pthread_create(&thread, nullptr, exitLater, given) == 0) {
    pthread_detach(thread);
  } else {
    delete given;
  }
  return nullptr;
}

}  // namespace

void defineExit(napi_env env, napi_value exports) { defineFunction(env, exports, "exitWithin", exitWithin); }

}  // namespace henge
