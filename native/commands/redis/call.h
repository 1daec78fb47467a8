// A command of a Redis client at its forwarder: who sent it, on which node, and what is to happen.
#pragma once

#include <memory>
#include <optional>
#include <utility>

#include "../rights.h"
#include "../routes.h"
#include "broker.h"
#include "reach.h"
#include "slot_map.h"
#include "table.h"

namespace henge::redis {

// The largest command, and the largest transaction. Each is in memory as a whole before it runs.
constexpr size_t COMMAND_BYTES_MAX = 32 * 1024 * 1024;

struct Settings {
  using Pairs = std::vector<std::pair<std::string, std::string>>;
  bool needsUser = false;
  uint8_t level = WriteLevel::ONE;
  Pairs facts;   // for INFO
  Pairs config;  // for CONFIG GET
  uint16_t port = 0;
  uint16_t clusterPort = 0;
  bool hasTls = false;
};

class Scripts;

// What the Redis clients of a worker have in common.
struct Node {
  Worker& worker;
  Routes& routes;
  Broker& broker;
  Settings settings = {};
  SlotMap slotMap{routes};
  uint32_t clients = 0;
  uint64_t commands = 0;
  uint64_t redirects = 0;
  uint64_t random = 0;
  int64_t opened = 0;  // connections so far
  Scripts* scripts = nullptr;  // nullptr: they are off
  // The name of a member that runs no scripts; empty: all run them.
  std::string withoutScripts = {};
  bool hasScriptsForAll = false;  // also for users who may not write every key
};

struct Watched {
  std::string key;  // as stored
  std::string version;
};

// An AUTH or HELLO whose password JavaScript has to check.
struct Login {
  std::string user;
  std::string password;
  uint8_t version = 0;  // of HELLO; 0: AUTH
  std::optional<std::string> name;
};

struct Client {
  int64_t id = 0;
  bool isOfCluster = false;  // it is on the cluster port (slot_map.h)
  SlotMap::Visits visits;
  uint8_t version = 2;  // of RESP
  int database = 0;
  std::string name;
  std::string libraryName;
  std::string libraryVersion;
  std::string user = "default";
  bool isAuthenticated = false;
  std::shared_ptr<const Rights> rights;  // nullptr: everything is allowed
  std::optional<Login> login;
  bool isClosing = false;

  bool isInMulti = false;
  bool isMultiSpoilt = false;  // a command could not be queued
  bool hasRefusedSet = false;  // it was a set that is too large (refused_sets.h)
  std::string queued;          // commands (words.h)
  size_t queuedCount = 0;
  Reach reach;
  std::vector<Watched> watched;
  bool isWatchSpoilt = false;  // a WATCH failed

  size_t subscriptions = 0;  // of all kinds
  size_t patterns = 0;
  size_t shardChannels = 0;
  bool hasPublished = false;   // or has sent a command to do so
  bool followsShards = false;  // it has sent SSUBSCRIBE on the cluster port

  // RESP2 cannot tell messages from replies, so it allows a subscriber only a few commands.
  bool isListening() const { return version == 2 && subscriptions > 0; }
  std::string_view mode() const { return isOfCluster ? "cluster" : "standalone"; }
  // The memory that it holds besides its own size.
  size_t bytes() const;
};

// A command ends with a result at once, or needs a task or a job, or publishes, or waits for the client's `login`.
struct Plan {
  std::string result;
  std::optional<Task> task;
  std::unique_ptr<Job> job;
  std::string message = {};  // a PUBLISH or SPUBLISH (words.h)
};

struct Call {
  Client& client;
  Node& node;
  const Words& words;
  std::string* packed = nullptr;  // the words as in words.h, if they are at hand
  Plan plan = {};
  bool isInExec = false;

  // The words as in words.h. Only one caller may take them.
  std::string takePacked();
  Results results() { return Results(&plan.result); }
  void error(std::string_view text) { results().error(text); }
};

}  // namespace henge::redis
