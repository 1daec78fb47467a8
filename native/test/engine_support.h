// Connections of an engine without sockets.
#pragma once

#include "../server/engine/engine.h"
#include "wire_support.h"

namespace wire {

// Accepts a connection that says these words, and then greets it.
inline int32_t greeted(henge::Engine& engine, const std::string& words, uint8_t role, uint16_t node = 0) {
  const int32_t connection = engine.accept();
  engine.receive(connection, words);
  engine.takeNews();
  engine.greet(connection, role, node, "");
  while (engine.settle()) continue;
  return connection;
}

}  // namespace wire
