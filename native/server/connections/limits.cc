#include "limits.h"

#include <algorithm>

namespace henge {

size_t excessBytes(const Connection& connection) {
  const bool isNeeded = connection.isOfNode() && connection.epochAwaited == 0;
  if (connection.number < 0 || isNeeded) return 0;
  return connection.bytes() - (connection.hasLargeTask ? connection.longTasks.front().bytes() : 0);
}

// Estimates how long the connection's bytes will stay in memory, at its present pace. By bytes alone, ordinary readers
// of large values would be closed first; by silence alone, a client that sends a byte now and then never would be.
double closingPriorityOf(const Connection& connection, uint32_t tick) {
  const uint32_t silentTicks = tick - std::max(connection.sentAtTick, connection.heardAtTick);
  const size_t movedBytes = connection.movedBytes + connection.movedBytesBefore;
  return static_cast<double>(excessBytes(connection)) * (silentTicks + 1) / static_cast<double>(movedBytes + 1);
}

bool isOverdue(const Connection& connection, const EngineLimits& limits, uint32_t tick) {
  if (connection.endsAtTick <= tick) return true;
  if (!connection.unsent.isEmpty()) return tick - connection.sentAtTick > BLOCKED_TICKS_MAX;
  const uint32_t silentTicks = tick - connection.heardAtTick;
  if (connection.deferred != nullptr) return false;
  if (connection.isPaused() || (connection.redis != nullptr && !connection.redis->isIdle())) return false;
  const RedisState* redis = connection.redis.get();
  const bool hasBegun =
      !connection.backlog.isEmpty() || (redis != nullptr && (!redis->large.isEmpty() || redis->progress.isDropping));
  if (silentTicks > BLOCKED_TICKS_MAX && hasBegun) return true;
  if (limits.keepsIdleRedis && redis != nullptr && redis->client.isAuthenticated) return false;
  return connection.isClient() && connection.subscribedBytes == 0 && limits.idleTicksMax != 0 &&
         silentTicks > limits.idleTicksMax;
}

}  // namespace henge
