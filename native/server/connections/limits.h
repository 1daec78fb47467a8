// The limits of memory and time that connections have, and the measures by which the engine chooses one to close.
#pragma once

#include "connection.h"

namespace henge {

constexpr uint64_t TICK_MS = 100;
constexpr uint32_t ticks(uint64_t ms) { return static_cast<uint32_t>(ms / TICK_MS); }

// How often overdue connections are looked for: once a second is enough for limits of seconds.
constexpr uint32_t LOOK_TICKS = ticks(1'000);
// A client says hello at once; five seconds cover a lost packet's retransmissions.
constexpr uint32_t HELLO_TICKS_MAX = ticks(5'000);
// A TLS handshake may wait this long for its turn. The delay is the node's own, and a closed client would dial again.
constexpr uint32_t HANDSHAKE_WAIT_TICKS_MAX = ticks(30'000);
// A connection that takes none of its bytes for this long is closed: the other end is gone or stuck.
constexpr uint32_t BLOCKED_TICKS_MAX = ticks(30'000);
// Time for the other end to read its last response: closing a socket with unread bytes resets the connection.
constexpr uint32_t LAST_WORDS_TICKS = ticks(1'000);
// Time for a Redis client to read its last replies at a graceful stop. Many clients look at an idle connection only
// when they need it, so the node cannot wait until they have closed it.
constexpr uint32_t REDIS_LEAVE_TICKS = ticks(5'000);

struct EngineLimits {
  // Links to and from other nodes do not count: without them no write is replicated.
  uint32_t clientsMax = UINT32_MAX;
  // A client that is silent for longer is closed; 0: never.
  uint32_t idleTicksMax = 0;
  // Memory of all connections together (Connection::bytes). A thousand ordinary clients need less, and the process can
  // spare as much.
  size_t heldBytesMax = 256 * 1024 * 1024;
  // Redis clients that have signed in are exempt from idleTicksMax.
  bool keepsIdleRedis = false;
};

// The bytes for which a connection may be closed. The others have bounds of their own: those of other nodes, unless
// they wait for an epoch, and those of the worker's one large task.
size_t excessBytes(const Connection& connection);
double closingPriorityOf(const Connection& connection, uint32_t tick);
bool isOverdue(const Connection& connection, const EngineLimits& limits, uint32_t tick);

}  // namespace henge
