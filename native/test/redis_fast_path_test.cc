// Pipelines of GETs and SETs take the fast path, and leave it at any point without a change that a client can see.
#include <random>

#include "support/redis_client.h"

namespace {

using namespace mesh;

// The client is at node 1. Node 1 leads `a`, node 2 `b`, and node 3 `c`.
struct Spread : Mesh {
  Spread() : Mesh({3}) {
    for (int i = 0; i < 200; i++) client.ask("GET " + std::to_string(i));  // widens the window
  }

  redis::Pipeline& pipeline() {
    return host(1).engine.session().connections().find(client.connection)->redis->pipeline;
  }
  // Less than the commands would take as places, errands and tasks.
  bool isFast(size_t commands) { return pipeline().bytes() < sizeof(redis::FastPath) + 150 * commands; }
  std::string release(uint16_t node) {
    way(1, node).holdsResponses = false;
    carry();
    return client.heard();
  }

  RedisClient client{*this};
  const std::string a = key(0);
  const std::string b = key(1);
  const std::string c = key(2);
};

std::string times(size_t count, const std::string& command) {
  return joined(Texts(count, commandsOf(command)));
}

TEST("a long pipeline stays on the fast path until its last reply, and earlier replies do not wait for that") {
  Spread mesh;
  mesh.way(1, 3).holdsResponses = true;
  mesh.client.send(times(20, "INCR " + mesh.a + "; INCR " + mesh.b) + times(100, "INCR " + mesh.c));
  CHECK(mesh.client.replies().size() == 40 && mesh.isFast(140));
  mesh.way(1, 3).holdsResponses = false;
  mesh.carry();
  const Texts replies = mesh.client.replies();
  CHECK(replies.size() == 100 && replies.back() == ":100" && mesh.pipeline().isEmpty());
}

TEST("a later command ends the fast path, keeps the results so far, and waits only for its own slot") {
  Spread mesh;
  mesh.way(1, 2).holdsResponses = true;
  CHECK_TEXT(mesh.client.ask(joined({"INCR ", mesh.a, "; INCR ", mesh.b, "; INCR ", mesh.c})), ":1");
  CHECK_TEXT(mesh.client.ask(joined({"INCR ", mesh.b, "; INCR ", mesh.c, "; PING"})), "");
  CHECK_TEXT(RedisClient(mesh, 2).ask(joined({"MGET ", mesh.b, " ", mesh.c})), "[1,2]");
  CHECK_TEXT(mesh.release(2), ":1; :1; :2; :2; +PONG");
}

TEST("an error among the outcomes keeps its place, also while another batch is under way") {
  Spread mesh;
  mesh.client.ask("HSET " + mesh.b + " f v");
  mesh.way(1, 3).holdsResponses = true;
  CHECK_TEXT(mesh.client.ask(joined({"SET ", mesh.c, " 1; GET ", mesh.b, "; SET ", mesh.b, " 2; GET ", mesh.b})), "");
  CHECK_TEXT(mesh.release(3), "+OK; -" + std::string(redis::Error::WRONG_TYPE) + "; +OK; 2");
}

TEST("a message for a subscriber comes behind the replies that are ready, and before the others") {
  Spread mesh;
  mesh.client.ask("HELLO 3; SUBSCRIBE news");
  mesh.way(1, 2).holdsResponses = true;
  CHECK_TEXT(mesh.client.ask(joined({"INCR ", mesh.c, "; GET ", mesh.b})), ":1");
  RedisClient(mesh).ask("PUBLISH news x");
  CHECK_TEXT(mesh.release(2), "[message,news,x]; (nil)");
}

TEST("writes on the fast path count as uncertain if their connection is lost") {
  Spread mesh;
  mesh.way(1, 2).holdsResponses = true;
  mesh.client.ask(joined({"SET ", mesh.b, " 1; SET ", mesh.c, " 1; GET ", mesh.b}));
  mesh.host(1).engine.lost(mesh.client.connection);
  CHECK(mesh.host(1).engine.session().redis().writeCounts().uncertain == 1);
}

TEST("pipelines of any length and size, which arrive in any parts, get the replies of commands that run in order") {
  Spread mesh;
  std::mt19937 random(1);
  std::map<std::string, std::string> model;
  for (int round = 0; round < 200; round++) {
    const size_t valueBytesMax = round % 10 == 0 ? 20'000 : 30;
    std::string bytes;
    Texts expected;
    for (size_t count = 1 + random() % (round % 4 == 0 ? 300 : 20); expected.size() < count;) {
      const std::string key = std::to_string(random() % 100);
      const std::string value(random() % valueBytesMax, static_cast<char>('a' + random() % 26));
      const bool isSet = random() % 2 == 0;
      bytes += isSet ? commandOf({"SET", key, value}) : commandOf({"GET", key});
      expected.push_back(isSet ? "+OK" : model.count(key) == 0 ? "(nil)" : model[key]);
      if (isSet) model[key] = value;
    }
    const size_t cut = round % 3 == 0 ? random() % bytes.size() : bytes.size();
    mesh.way(1, static_cast<uint16_t>(2 + random() % 2)).holdsResponses = true;
    mesh.client.send(bytes.substr(0, cut));
    mesh.client.send(bytes.substr(cut));
    mesh.way(1, 2).holdsResponses = mesh.way(1, 3).holdsResponses = false;
    mesh.carry();
    CHECK(mesh.client.replies() == expected);
  }
}

}  // namespace

TEST_MAIN
