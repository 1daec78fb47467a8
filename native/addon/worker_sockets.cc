// A worker's methods that measure its sockets (server/io/socket_meter.h).
#include <algorithm>

#include "invoke.h"
#include "worker_box.h"

namespace henge {

static napi_value makeValue(napi_env env, const MeteredSocket& socket) {
  return makeRecord(env, "connection, isReplication, isClient, sentBytes, receivedBytes", socket.connection,
                    socket.isReplication, socket.isClient, socket.sentBytes, socket.receivedBytes);
}

namespace {

// Idle connections cost no system call. The responses to a client's last requests may take this long.
constexpr uint32_t METERED_TICKS = ticks(30'000);

std::vector<MeteredSocket> activeSockets(WorkerBox& box) {
  std::vector<MeteredSocket> sockets;
  if (box.loop() == nullptr) return sockets;
  const std::lock_guard<EngineLock> hold(box.lock());
  ConnectionTable& connections = box.engine().session().connections();
  const auto activeAt = [](const Connection& one) { return std::max(one.heardAtTick, one.sentAtTick); };
  uint32_t latest = 0;
  for (const Connection& one : connections) latest = std::max(latest, activeAt(one));
  for (const Connection& one : connections) {
    // A peer measures its own link.
    if (one.number < 0 || one.gate.isPeer) continue;
    if (latest - activeAt(one) > METERED_TICKS && one.subscribedBytes == 0) continue;
    sockets.push_back({one.number, box.loop()->descriptorOf(one.number), one.state == Connection::State::LINK,
                       one.isClient() || one.gate.isForwarder});
  }
  return sockets;
}

napi_value takeSockets(const Call& call, WorkerBox& box) {
  return makeValue(call.env(), box.socketMeter.takeBusiest(activeSockets(box)));
}

napi_value queuedBytes(const Call& call, WorkerBox& box) {
  const QueuedBytes queued = box.socketMeter.queued();
  return makeRecord(call.env(), "serving, replication", queued.serving, queued.replication);
}

}  // namespace

std::vector<Method> socketMethods() {
  return {{"takeSockets", unlocked<takeSockets>}, {"queuedBytes", unlocked<queuedBytes>}};
}

}  // namespace henge
