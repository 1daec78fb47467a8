// How clients share a forwarding connection: their memory is bounded, and none waits behind the bytes of others.
#include "support/henge_client.h"

namespace {

using namespace mesh;

// ---- back-pressure ----

TEST("clients that do not read hold bounded memory, delay nobody, and get every response later") {
  Mesh mesh({2});
  RedisClient redis(mesh);
  HengeClient henge(mesh, 0);
  const std::string value = check::valueOf(1, 100'000);
  constexpr uint32_t READS = 400;
  CHECK_TEXT(redis.call({"SET", mesh.key(1), value}), "+OK");
  redis.socket().room = henge.socket().room = 0;
  for (uint32_t id = 1; id <= READS; id++) {
    redis.socket().input += commandsOf("GET " + mesh.key(1));
    henge.socket().input += wire::get(id, mesh.key(1));
  }
  mesh.carry();
  Engine& forwarder = mesh.host(1).engine;
  CHECK(forwarder.counts().heldBytes < (20 << 20));
  CHECK(!redis.socket().isReadable && !henge.socket().isReadable);
  CHECK_TEXT(RedisClient(mesh).ask("INCR " + mesh.key(3)), ":1");
  redis.socket().room = henge.socket().room = SIZE_MAX;
  mesh.carry();
  CHECK(redis.replies() == Texts(READS, value));
  const std::vector<wire::Response> responses = wire::parseResponses(henge.socket().output);
  CHECK(responses.size() == READS && responses.back().value == value);
}

TEST("the forwarder stops reading from clients whose leader takes nothing, and goes on when it does") {
  Mesh mesh({2});
  RedisClient redis(mesh);
  HengeClient henge(mesh, 2);
  mesh.way(1, 2).holdsRequests = true;
  const std::string value(20'000, 'v');
  constexpr uint32_t WRITES = 200;
  for (uint32_t id = 1; id <= WRITES; id++) {
    redis.send(commandOf({"SET", mesh.key(1 + id % 4 * 2), value}));
    henge.send(wire::set(id, mesh.key(1), value));
  }
  CHECK(redis.socket().input.size() > (2 << 20) && henge.socket().input.size() > (2 << 20));
  mesh.way(1, 2).holdsRequests = false;
  mesh.carry();
  CHECK(redis.replies() == Texts(WRITES, "+OK"));
  CHECK(wire::parseResponses(henge.socket().output).size() == WRITES && mesh.writes() == 2 * WRITES);
}

// ---- fairness ----

TEST("a small request waits for a few large responses, however many clients have asked for them") {
  for (const bool areKnown : {false, true}) {
    Mesh mesh({2});
    std::string reads;
    for (uint32_t slot = 1; slot < 20; slot += 2) {
      RedisClient(mesh, 2).call({"SET", mesh.key(slot), std::string(VALUE_BYTES_MAX, 'v')});
      reads += commandOf({"GET", mesh.key(slot)});
    }
    RedisClient redis(mesh);
    HengeClient henge(mesh, 0);
    std::deque<RedisClient> heavy;
    for (int i = 0; i < 200; i++) heavy.emplace_back(mesh).socket().room = areKnown ? SIZE_MAX : 0;
    for (RedisClient& client : heavy) client.send(areKnown ? joined(Texts(8, commandOf({"GET", mesh.key(21)}))) : "");
    size_t carriedBytes = 0;
    mesh.alter = [&](std::string* bytes) { carriedBytes += bytes->size(); };
    mesh.bytesPerRead = 1 << 20;
    for (RedisClient& client : heavy) client.socket().input = reads;
    while (carriedBytes < (areKnown ? 70 << 20 : 1 << 20)) CHECK(mesh.iterate());
    redis.socket().input = commandOf({"SET", mesh.key(21), "1"});
    henge.socket().input = wire::set(1, mesh.key(23), "1");
    carriedBytes = 0;
    while (redis.socket().output.empty() || henge.socket().output.empty()) CHECK(mesh.iterate());
    CHECK(carriedBytes < 3 * Forwarder::AHEAD_BYTES_MAX);
    for (const RedisClient& client : heavy) mesh.host(1).engine.lost(client.connection);
    mesh.carry();
    CHECK(carriedBytes < 4 * Forwarder::AHEAD_BYTES_MAX && mesh.host(1).engine.counts().heldBytes == 0);
  }
}

TEST("requests that wait for room keep their order and their deadlines, and did not run if the connection is lost") {
  constexpr uint32_t AHEAD = Forwarder::AHEAD_BYTES_MAX / Forwarder::COST_MIN;
  for (const bool isLost : {false, true}) {
    Mesh mesh({2});
    mesh.way(1, 2).holdsRequests = true;
    std::deque<HengeClient> others;
    for (uint32_t i = 0; i < AHEAD; i++) others.emplace_back(mesh, 0).socket().input = append(1, mesh.key(3));
    HengeClient client(mesh, 0);
    wire::Frame hurried{wire::DELETE, 3, "", mesh.key(1)};
    hurried.deadlineMs = 50;
    client.send(wire::set(1, mesh.key(1), "a") + append(2, mesh.key(1)) + wire::encode(hurried));
    mesh.pass(100);
    if (isLost) mesh.cut(mesh.way(1, 2));
    mesh.way(1, 2).holdsRequests = false;
    mesh.carry();
    const std::string heard = client.heard();
    CHECK(contains(heard, responseText(1, isLost ? Status::NOT_READY : Status::OK)));
    CHECK(contains(heard, responseText(3, isLost ? Status::NOT_READY : Status::EXPIRED)));
    CHECK_TEXT(others.back().heard(), responseText(1, isLost ? Status::IN_DOUBT : Status::OK));
    CHECK_TEXT(RedisClient(mesh, 2).ask("GET " + mesh.key(1)), isLost ? "(nil)" : "ax");
  }
}

TEST("small requests do not wait for each other because of a queue that other connections have caused") {
  Mesh mesh({2});
  std::deque<RedisClient> clients;
  // The forwarder learns that their responses are small.
  for (int i = 0; i < 20; i++) {
    clients.emplace_back(mesh);
    for (int asked = 0; asked < 50; asked++) clients.back().ask("GET " + mesh.key(1));
  }
  for (const uint64_t roundTripMs : {0U, 0U, 100U, 300U, 500U, 700U, 900U}) {
    mesh.way(1, 2).holdsResponses = true;
    clients.front().send(commandOf({"GET", mesh.key(1)}));
    mesh.pass(roundTripMs);
    mesh.way(1, 2).holdsResponses = false;
    mesh.carry();
  }
  mesh.way(1, 2).holdsResponses = true;
  for (RedisClient& client : clients) client.send(commandOf({"INCR", mesh.key(1)}));
  mesh.carry();
  CHECK_TEXT(RedisClient(mesh, 2).ask("GET " + mesh.key(1)), "20");
}

TEST("writes that wait for replicas leave room for other requests") {
  Mesh mesh({2, 2, WriteLevel::ALL});
  mesh.link(2, 1).holdsRequests = true;
  std::deque<RedisClient> writers;
  for (int i = 0; i < 100; i++) writers.emplace_back(mesh).send(commandOf({"SET", mesh.key(1), "1"}));
  CHECK(writers.back().socket().output.empty());
  CHECK_TEXT(RedisClient(mesh).ask("GET " + mesh.key(3)), "(nil)");
}

}  // namespace

TEST_MAIN
