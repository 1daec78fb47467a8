// The guarantees of the wire: the stages of a connection's life, responses in order, and bounds on everything that
// waits.
#include "wire_support.h"

using namespace wire;
using henge::OutputFlag::CLOSE;
using henge::OutputFlag::MORE;
using henge::protocol::Opcode;

constexpr uint8_t WANT_META = henge::protocol::RequestFlag::WANT_META;

TEST("a frame that is too long is refused after its first four bytes") {
  Node node;
  const int32_t connection = node.open();
  const size_t most = henge::frameBytesMax(VALUE_BYTES_MAX) - 4;
  CHECK(node.execute(connection, bytesOf(static_cast<uint32_t>(most))).empty());
  CHECK(node.flags == 0);
  const int32_t other = node.open();
  node.execute(other, bytesOf(static_cast<uint32_t>(most + 1)));
  CHECK(node.flags == CLOSE);
}

TEST("a new connection may only send a short hello") {
  Node node;
  onlyOf(node.ask(node.session().connect(), encode({NOOP, 5})), Status::PROTOCOL_ERROR, 5);
  CHECK(node.flags == CLOSE);
  const std::string longHello = encode({0x20, 1, std::string(12, 'x'), std::string(256, 'n')});
  onlyOf(node.ask(node.session().connect(), longHello), Status::PROTOCOL_ERROR, 1);
  CHECK(node.flags == CLOSE);
}

TEST("frames after a hello wait for its response, and then get theirs in order") {
  Node node;
  const int32_t connection = node.session().connect();
  const std::string input = hello() + set(2, "k", "v") + get(3, "k");
  CHECK(node.execute(connection, input).empty());
  CHECK(node.flags == 0 && node.session().hasNews());
  CHECK(node.execute(connection, encode({NOOP, 4})).empty());
  const std::vector<henge::ControlFrame> frames = node.session().takeControl();
  CHECK(frames.size() == 1);
  CHECK(frames[0].connection == connection && frames[0].requestId == 1 && frames[0].key == "test");
  node.session().greet(connection, henge::protocol::Role::CLIENT);
  const std::vector<Response> responses = node.ask(connection, {});
  CHECK(node.flags == 0);
  CHECK(responses.size() == 3);
  CHECK(is(responses[0], Status::OK, 2) && is(responses[1], Status::OK, 3) && is(responses[2], Status::OK, 4));
  CHECK(responses[1].value == "v");
}

TEST("a connection that sends too much before the response to its hello is closed") {
  Node node;
  const int32_t connection = node.session().connect();
  node.execute(connection, hello());
  const std::string block(64 * 1024, 'x');
  for (int i = 0; i < 4; i++) node.execute(connection, block);
  CHECK((node.flags & CLOSE) == 0);
  node.execute(connection, "x");
  CHECK((node.flags & CLOSE) != 0);
}

TEST("requests get the same responses however their bytes are split") {
  std::string input;
  for (uint32_t id = 1; id <= 40; id++) {
    const std::string key = "k" + std::to_string(id % 7);
    input += set(3 * id, key, std::string(id * 3, 'v'));
    input += get(3 * id + 1, key);
    input += encode({NOOP, 3 * id + 2});
  }
  Node whole;
  const std::string expected = whole.executeAll(whole.open(), input);
  CHECK(parseResponses(expected).size() == 120);
  for (const size_t step : {1, 2, 3, 5, 16, 17, 100, 1000}) {
    Node node;
    const int32_t connection = node.open();
    std::string output;
    for (size_t at = 0; at < input.size(); at += step) {
      output += node.executeAll(connection, std::string_view(input).substr(at, step));
    }
    CHECK(output == expected);
  }
}

TEST("responses that do not fit are announced by MORE, and arrive completely and in order") {
  Node node;
  const int32_t connection = node.open();
  node.executeAll(connection, set(1, "k", std::string(60'000, 'v')));
  std::string input;
  for (uint32_t id = 1; id <= 50; id++) input += get(id, "k");
  const std::string first = node.execute(connection, input);
  CHECK(node.flags == MORE);
  CHECK(first.size() > henge::Session::RESPONSES_BYTES);
  const std::vector<Response> responses = parseResponses(first + node.executeAll(connection, {}));
  CHECK(node.flags == 0);
  CHECK(responses.size() == 50);
  for (uint32_t i = 0; i < 50; i++) CHECK(is(responses[i], Status::OK, i + 1) && responses[i].value.size() == 60'000);
}

TEST("a connection that keeps sending while its responses are held back is closed with BUSY") {
  Node node;
  const int32_t connection = node.open();
  node.executeAll(connection, set(1, "k", std::string(60'000, 'v')));
  std::string block;
  for (uint32_t id = 1; block.size() < 64 * 1024; id++) block += get(id, "k");
  size_t bytesHeld = 0;
  std::string output;
  while ((node.flags & CLOSE) == 0 && bytesHeld < 2 * henge::Session::HELD_BYTES_MAX) {
    output = node.execute(connection, block);
    bytesHeld += block.size();
  }
  CHECK((node.flags & CLOSE) != 0);
  CHECK(is(parseResponses(output).back(), Status::BUSY, 0));
}

TEST("a request that was held back beyond its deadline does not run") {
  Node node;
  const int32_t connection = node.session().connect();
  const std::string held =
      set(2, "late", "v", 0, 0, 50) + set(3, "patient", "v", 0, 0, 500) + set(4, "free", "v");
  node.execute(connection, hello() + held);
  node.pass(100);
  node.session().greet(connection, henge::protocol::Role::CLIENT);
  const std::vector<Response> responses = node.ask(connection, get(5, "late", 0, 50) + get(6, "patient", 0, 50));
  CHECK(responses.size() == 5);
  CHECK(is(responses[0], Status::EXPIRED, 2));
  CHECK(is(responses[1], Status::OK, 3) && is(responses[2], Status::OK, 4));
  CHECK(is(responses[3], Status::NOT_FOUND, 5) && is(responses[4], Status::OK, 6));
}

TEST("responses have an item's version and time to live only with WANT_META") {
  Node node;
  const int32_t connection = node.open();
  const std::vector<Response> responses =
      node.ask(connection, set(1, "k", "v", WANT_META, 60'000) + get(2, "k") + get(3, "k", WANT_META));
  CHECK(responses.size() == 3);
  CHECK(responses[0].extras.size() == henge::protocol::META_BYTES);
  CHECK(responses[1].extras.empty() && responses[1].value == "v");
  CHECK(responses[2].extras.size() == henge::protocol::META_BYTES && responses[2].value == "v");
  CHECK(responses[2].extras.substr(0, 16) == responses[0].extras.substr(0, 16));
}

TEST("control frames beyond a connection's share are refused with BUSY") {
  Node node;
  const int32_t connection = node.open();
  const int32_t other = node.open();
  constexpr uint32_t SHARE = henge::ControlQueue::FRAMES_OF_ONE_MAX;
  std::string input;
  for (uint32_t id = 1; id <= SHARE + 1; id++) input += encode({STATS, id});
  const std::vector<Response> responses = node.ask(connection, input);
  CHECK(node.flags == 0 && node.session().hasNews());
  CHECK(responses.size() == 1);
  CHECK(is(responses[0], Status::BUSY, SHARE + 1));
  CHECK(node.execute(other, encode({STATS, 1})).empty());
  // The other connection need not wait for all of them.
  CHECK(node.session().takeControl().size() == 2);
  for (uint32_t left = SHARE - 1; left > 0; left--) CHECK(node.session().takeControl().size() == 1);
  CHECK(!node.session().hasControl());
}

TEST("an append to a large value uses as much of a time slice's budget as reading that value") {
  Node node;
  const int32_t connection = node.open();
  node.executeAll(connection, set(1, "k", std::string(60'000, 'v')));
  std::string input;
  for (uint32_t id = 1; id <= 100; id++) input += encode({APPEND, id, bytesOf(uint64_t{0}), "k"});
  CHECK(node.ask(connection, input).size() < 20);
  CHECK(node.flags == MORE);
}

TEST("clients that send many control frames do not keep out new clients or other nodes") {
  Node node(1, "1 2");
  constexpr size_t SHARE = henge::ControlQueue::FRAMES_OF_ONE_MAX;
  const int32_t peer = node.openPeer(2);
  std::vector<int32_t> clients;
  for (size_t i = 0; i < henge::ControlQueue::FRAMES_MAX / SHARE; i++) clients.push_back(node.open());
  std::string input;
  for (uint32_t id = 1; id <= SHARE; id++) input += encode({STATS, id});
  for (const int32_t client : clients) node.execute(client, input);
  CHECK(node.execute(peer, encode({PROBE, 1})).empty());
  CHECK(node.execute(node.session().connect(), hello()).empty());
}

TEST("a step of a walk ends its quantum, and the next one runs in the next round") {
  Node node;
  const int32_t connection = node.open();
  std::string input;
  for (uint32_t id = 1; id <= 2; id++)
    input += encode({SCAN, id, bytesOf(uint64_t{0}) + bytesOf(uint16_t{10})});
  CHECK(node.ask(connection, input).size() == 1);
  CHECK(node.flags == MORE);
  CHECK(node.ask(connection, {}).size() == 1);
  CHECK(node.flags == 0);
}

TEST("a clear that can delete nothing now says why") {
  Node node;
  const int32_t client = node.open();
  node.ask(client, set(1, "k", "v"));
  node.pass(1);
  node.memory().setFence(1);
  const std::string clear = encode({CLEAR, 2, std::string(16, 0)});
  onlyOf(node.ask(client, clear), Status::NOT_READY, 2);
  node.memory().setFence(0);
  const std::string next = node.ask(client, clear).at(0).extras.substr(0, 16);
  const std::vector<Response> responses = node.ask(client, encode({CLEAR, 3, next}));
  CHECK(responses.size() == 1 && responses[0].extras.substr(16) == bytesOf(uint32_t{1}));
}

TEST("peers may use opcodes that clients may not") {
  Node node;
  const std::string frame = encode({PROBE, 9});
  onlyOf(node.ask(node.open(), frame), Status::REFUSED, 9);
  CHECK(node.flags == 0);
  CHECK(node.execute(node.openPeer(2), frame).empty());
  CHECK(node.flags == 0 && node.session().hasNews());
  CHECK(node.session().takeControl().at(0).node == 2);
}

TEST("a node proves once that it knows the secret, after its hello and before the response to it") {
  Node node;
  const int32_t connection = node.session().connect();
  const std::string proof = encode({AUTHENTICATE, 2, "", "", "proof"});
  CHECK(node.execute(connection, hello(henge::protocol::Role::PEER) + proof).empty());
  CHECK(node.flags == 0 && node.session().hasNews());
  const std::vector<henge::ControlFrame> frames = node.session().takeControl();
  CHECK(frames.size() == 2);
  CHECK(frames[1].opcode == Opcode::AUTHENTICATE && frames[1].value == "proof" && frames[1].node == 0);
  CHECK(node.execute(connection, encode({NOOP, 3})).empty());
  CHECK(node.flags == 0);
  node.session().greet(connection, henge::protocol::Role::PEER, 2);
  onlyOf(node.ask(connection, {}), Status::OK, 3);
  onlyOf(node.ask(connection, proof), Status::PROTOCOL_ERROR, 2);
  CHECK(node.flags == CLOSE);
}

TEST("a node that sends anything but its proof is disconnected, and so is a client that sends a proof") {
  Node node;
  const int32_t peer = node.session().connect();
  node.execute(peer, hello(henge::protocol::Role::PEER) + encode({0x43, 2, std::string(24, 0)}));
  CHECK(node.flags == CLOSE && node.session().hasNews());
  node.session().takeControl();
  onlyOf(node.ask(node.open(), encode({AUTHENTICATE, 2, "", "", "proof"})), Status::PROTOCOL_ERROR, 2);
  CHECK(node.flags == CLOSE);
}

TEST("a broken connection runs no more requests") {
  Node node;
  const int32_t connection = node.open();
  const std::string input = encode({NOOP, 0}) + set(1, "k", "v");
  CHECK(node.ask(connection, input).size() == 1);
  CHECK(node.execute(connection, set(2, "k", "v")).empty());
  CHECK(node.flags == CLOSE);
  onlyOf(node.ask(node.open(), get(3, "k")), Status::NOT_FOUND, 3);
}

TEST("the number of a closed connection finds nothing, even if its place is used again") {
  Node node;
  const int32_t before = node.session().connect();
  node.execute(before, hello());
  node.session().disconnect(before);
  CHECK(node.session().takeControl().empty());
  const int32_t after = node.session().connect();
  CHECK(after != before);
  node.execute(after, hello());
  CHECK(!node.session().awaitsGreeting(before));
  CHECK(node.session().awaitsGreeting(after));
}

TEST("received and sent bytes are counted") {
  Node node;
  const int32_t connection = node.open();
  const henge::Counters before = node.worker().counters();
  const std::string input = encode({NOOP, 1}) + get(2, "k") + encode({NOOP, 0});
  const std::string output = node.execute(connection, input);
  const henge::Counters& after = node.worker().counters();
  CHECK(after.requests - before.requests == 1);
  CHECK(after.bytesIn - before.bytesIn == input.size());
  CHECK(after.bytesOut - before.bytesOut == output.size());
  CHECK(after.protocolErrors - before.protocolErrors == 1);
}

TEST_MAIN
