// allocateLater(): takes the pages of a part of an arena from the system, on another thread. It changes no byte, so
// workers may use the arena meanwhile (src/daemon/arena/allocation.ts).
#include <fcntl.h>
#include <sys/mman.h>

#include <cerrno>
#include <climits>
#include <memory>

#include "classes.h"
#include "invoke.h"

namespace henge {

namespace {

// Other threads wait for one such piece if they map memory. It is the size of a huge page.
constexpr uint64_t POPULATED_BYTES = 2 * 1024 * 1024;
constexpr int POPULATE_WRITE = 23;  // MADV_POPULATE_WRITE, which older headers lack

struct Allocation {
  int descriptor = 0;
  uint64_t from = 0;
  uint64_t bytes = 0;
  int error = 0;
  napi_async_work work = nullptr;
  napi_deferred deferred = nullptr;
};

bool populatePages(const Allocation& allocation) {
  const uint64_t bytes = allocation.bytes;
  const auto from = static_cast<off_t>(allocation.from);
  void* base = mmap(nullptr, bytes, PROT_READ | PROT_WRITE, MAP_SHARED, allocation.descriptor, from);
  if (base == MAP_FAILED) return false;
  madvise(base, bytes, MADV_HUGEPAGE);
  bool isDone = true;
  for (uint64_t at = 0; at < bytes && isDone; at += POPULATED_BYTES)
    isDone = madvise(static_cast<char*>(base) + at, std::min(POPULATED_BYTES, bytes - at), POPULATE_WRITE) == 0;
  munmap(base, bytes);
  return isDone;
}

// fallocate() leaves the zeroing of a page to its first write. But it works before Linux 5.14, and says what is wrong.
void runAllocation(napi_env, void* data) {
  auto* allocation = static_cast<Allocation*>(data);
  if (populatePages(*allocation)) return;
  const auto from = static_cast<off_t>(allocation->from);
  if (fallocate(allocation->descriptor, 0, from, static_cast<off_t>(allocation->bytes)) != 0) allocation->error = errno;
}

void endAllocation(napi_env env, napi_status, void* data) {
  const std::unique_ptr<Allocation> allocation(static_cast<Allocation*>(data));
  const bool isRefused = allocation->error == ENOSPC || allocation->error == ENOMEM || allocation->error == EDQUOT;
  napi_resolve_deferred(env, allocation->deferred, makeText(env, isRefused ? strerror(allocation->error) : ""));
  napi_delete_async_work(env, allocation->work);
}

napi_value allocateLater(napi_env env, napi_callback_info info) {
  const Call call(env, info);
  auto allocation = std::make_unique<Allocation>();
  if (!call.at(0, "descriptor").integer(0, INT_MAX, &allocation->descriptor) ||
      !call.at(1, "from").integer(0, SAFE_INTEGER_MAX, &allocation->from) ||
      !call.at(2, "bytes").integer(1, SAFE_INTEGER_MAX, &allocation->bytes))
    return nullptr;
  napi_value promise = nullptr;
  napi_create_promise(env, &allocation->deferred, &promise);
  napi_create_async_work(env, nullptr, makeText(env, "henge arena"), runAllocation, endAllocation, allocation.get(),
                         &allocation->work);
  napi_queue_async_work(env, allocation.release()->work);
  return promise;
}

}  // namespace

void defineAllocation(napi_env env, napi_value exports) {
  defineFunction(env, exports, "allocateLater", allocateLater);
}

}  // namespace henge
