// Channels on the Redis port: what waits for what, and what becomes of a subscriber that cannot be served.
#include "support/feed_mesh.h"

namespace {

using namespace mesh;

// Node 1 has the publisher, node 2 leads `key`, and node 3 has the subscriber of the channel `c`.
struct Stage : FeedMesh {
  Stage() : FeedMesh(3, 1) {
    CHECK_TEXT(subscriber.ask("SUBSCRIBE c"), "[subscribe,c,:1]");
    CHECK_TEXT(publisher.ask("PUBLISH other x"), ":0");
  }

  RedisClient publisher{*this, 1};
  RedisClient subscriber{*this, 3};
  const std::string key = Mesh::key(1);
};

TEST("a message waits for the earlier writes of its pipeline, and for all writes of its transaction") {
  for (const bool isMulti : {false, true}) {
    Stage stage;
    stage.way(1, 2).holdsRequests = true;
    const std::string set = "SET " + stage.key + " v";
    stage.publisher.ask(isMulti ? "MULTI; PUBLISH c 1; " + set + "; PUBLISH c 2; EXEC"
                                : set + "; PUBLISH c 1; PUBLISH c 2");
    CHECK_TEXT(stage.subscriber.heard(), "");
    stage.way(1, 2).holdsRequests = false;
    stage.carry();
    CHECK_TEXT(stage.subscriber.heard(), "[message,c,1]; [message,c,2]");
    CHECK_TEXT(stage.publisher.heard(), isMulti ? "[:1,+OK,:1]" : "+OK; :1; :1");
  }
}

TEST("messages do not wait for each other's responses, and later commands do not wait for them") {
  Stage stage;
  RedisClient near(stage, 1);
  CHECK_TEXT(near.ask("SUBSCRIBE c"), "[subscribe,c,:1]");
  stage.feed(stage.host(3), stage.host(1)).isHeld = true;
  const std::string set = "SET " + stage.key + " v; ";
  CHECK_TEXT(stage.publisher.ask("PUBLISH c 1; " + set + "PUBLISH c 2; MULTI; PUBLISH c 3; PUBLISH c 4; EXEC"), "");
  CHECK_TEXT(near.heard(), "[message,c,1]; [message,c,2]; [message,c,3]; [message,c,4]");
  stage.feed(stage.host(3), stage.host(1)).isHeld = false;
  stage.carry();
  CHECK_TEXT(stage.publisher.heard(), ":2; +OK; :2; +OK; +QUEUED; +QUEUED; [:2,:2]");
}

TEST("a transaction whose write is lost publishes nothing") {
  Stage stage;
  stage.way(1, 2).holdsRequests = true;
  stage.publisher.ask("MULTI; SET " + stage.key + " v; PUBLISH c 1; EXEC");
  stage.cut(stage.way(1, 2));
  stage.pass(Routes::FAILOVER_MS_MIN + 200);  // its repeat finds no leader
  CHECK_TEXT(stage.publisher.heard(),
             "-ERR The connection to the key's leader was lost; the command may have been applied");
  CHECK_TEXT(stage.subscriber.heard(), "");
}

TEST("a client's messages are published after its socket is lost") {
  Stage stage;
  stage.way(1, 2).holdsRequests = true;
  stage.publisher.ask("SET " + stage.key + " v; PUBLISH c 1");
  stage.host(1).engine.lost(stage.publisher.connection);
  stage.way(1, 2).holdsRequests = false;
  stage.carry();
  CHECK_TEXT(stage.subscriber.heard(), "[message,c,1]");
  CHECK(stage.host(1).engine.counts().redisClients == 0);
}

TEST("a message passes a reply that waits, in the version of RESP that the client has reached") {
  Stage stage;
  RedisClient client(stage, 1);
  client.ask("HELLO 3; SUBSCRIBE c");
  stage.way(1, 2).holdsRequests = true;
  client.send(commandsOf("GET " + stage.key + "; HELLO 2"));
  CHECK_TEXT(stage.publisher.ask("PUBLISH c 1"), ":2");
  CHECK(beginsWith(client.socket().output, ">3\r\n"));
  CHECK_TEXT(client.heard(), "[message,c,1]");
}

TEST("messages that gather while their publisher has more to run arrive whole and in order") {
  Stage stage;
  RedisClient near(stage, 1);
  near.ask("SUBSCRIBE c");
  stage.readingNs = 30'000;
  Texts expected;
  for (int i = 0; i < 500; i++) {
    stage.publisher.socket().input += commandOf({"PUBLISH", "c", std::to_string(i)});
    expected.push_back("[message,c," + std::to_string(i) + "]");
  }
  stage.carry();
  CHECK(near.replies() == expected && stage.subscriber.replies() == expected);
}

TEST("a gap disconnects a subscriber, and no other client") {
  Stage stage;
  RedisClient other(stage, 3);
  stage.cut(stage.feed(stage.host(3), stage.host(1)));
  stage.pass(1'000);
  CHECK(stage.subscriber.socket().isEnded && stage.subscriber.heard().empty());
  CHECK_TEXT(other.ask("PUBSUB NUMSUB c"), "[c,:0]");
}

TEST("a subscriber outlasts another node, and is disconnected at its return only if a message was lost") {
  for (const bool isLost : {false, true}) {
    Stage stage;
    stage.isolated.insert(1);
    if (isLost) stage.publisher.send(commandsOf("PUBLISH c 1"));
    stage.pass(4'000);
    stage.list({2, 3});
    stage.pass(12'000);
    CHECK_TEXT(RedisClient(stage, 2).ask("PUBLISH c 2"), ":1");
    stage.isolated.clear();
    stage.list({1, 2, 3});
    stage.pass(2'000);
    CHECK(stage.subscriber.socket().isEnded == isLost);
  }
}

TEST("a subscriber is disconnected while a present node stays out of reach") {
  Stage stage;
  stage.isolated.insert(3);
  stage.pass(13'000);
  CHECK(stage.subscriber.socket().isEnded);
}

TEST("a client without subscriptions outlasts the idle timeout only if Redis clients are exempt") {
  for (const bool isExempt : {false, true}) {
    Stage stage;
    EngineLimits limits;
    limits.idleTicksMax = ticks(1'000);
    limits.keepsIdleRedis = isExempt;
    stage.host(1).engine.limit(limits);
    stage.pass(3'000);
    CHECK(stage.publisher.socket().isEnded != isExempt);
  }
}

TEST("a subscriber that does not read is closed at its limit, and its memory is freed at once") {
  Stage stage;
  stage.subscriber.socket().room = 0;
  const std::string message(100'000, 'm');
  size_t sent = 0;
  for (; !stage.subscriber.socket().isEnded && sent < 400; sent++) stage.publisher.call({"PUBLISH", "c", message});
  CHECK(sent > 330 && sent < 340);
  CHECK(stage.host(3).engine.counts().unsentBytes == 0 && stage.host(3).engine.counts().subscribers == 0);
}

TEST("a stopping node does not wait for a subscriber, whether it reads or not") {
  for (const int messages : {0, 50}) {
    Stage stage;
    stage.subscriber.socket().room = 0;
    for (int i = 0; i < messages; i++) stage.publisher.call({"PUBLISH", "c", std::string(100'000, 'm')});
    stage.host(3).engine.dismissClients();
    stage.pass(1'700);
    CHECK(stage.host(3).engine.counts().clients == 0);
  }
}

TEST("a node that is cut off refuses messages and counts") {
  Stage stage;
  stage.isolated.insert(1);
  stage.pass(5'000);
  stage.publisher.send(commandsOf("PUBLISH c 1; PUBSUB NUMSUB c; PUBSUB CHANNELS"));
  stage.pass(3'000);
  const std::string error = "-" + std::string(RedisChannels::CUT_OFF);
  CHECK_TEXT(stage.publisher.heard(), joined({error, "; ", error, "; ", error}));
}

TEST("the walks over very many subscriptions keep to the budget of each quantum") {
  Stage stage;
  Texts words = {"SUBSCRIBE"};
  for (int i = 0; i < 20'000; i++) words.push_back(std::to_string(i));
  uint64_t workNs = 0;
  stage.onReading = [&] { workNs = std::max(workNs, stage.host(3).engine.session().budget().spentNs()); };
  RedisClient other(stage, 3);
  for (const char* end : {"UNSUBSCRIBE", "RESET"}) {
    stage.subscriber.call(words);
    CHECK(split(other.ask("PUBSUB CHANNELS"), ',').size() >= 20'000);
    stage.subscriber.ask(end);
    CHECK_TEXT(other.ask("PUBSUB CHANNELS"), "[]");
  }
  CHECK(workNs < 2 * Budget::QUANTUM_NS);
}

}  // namespace

TEST_MAIN
