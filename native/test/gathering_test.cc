// The leader sends the responses to a batch of writes together, and holds nothing else up for that.
#include "support/henge_client.h"

namespace {

using namespace mesh;

// Node 1 leads every slot. Node 2 is the replica of `near`, and node 3 that of `far`, whose responses are held.
struct TwoReplicas : Mesh {
  TwoReplicas() : Mesh({3, 2, WriteLevel::ONE, "1 2"}) {
    replica_sets::Epoch epoch = replica_sets::epochOf(SLOTS, 2, 2, "1 2");
    epoch.set(1, "1 3");
    install(epoch);
    link(1, 3).holdsResponses = true;
  }

  std::string ask(const std::string& bytes) {
    client.send(bytes);
    return client.heard();
  }
  std::string writeBoth() { return ask(wire::set(1, near, "v") + wire::set(2, far, "v")); }
  std::string letFarRespond() {
    link(1, 3).holdsResponses = false;
    carry();
    link(1, 3).holdsResponses = true;
    return client.heard();
  }
  void timeOut() {
    CHECK_TEXT(writeBoth(), "");
    pass(10);
    CHECK_TEXT(client.heard(), "1:0 ");
    CHECK_TEXT(letFarRespond(), "2:0 ");
  }

  HengeClient client{*this, 1};
  const std::string near = key(0);
  const std::string far = key(1);
};

TEST("the responses to a batch of writes leave when its last replica has responded") {
  TwoReplicas mesh;
  CHECK_TEXT(mesh.writeBoth(), "");
  CHECK_TEXT(mesh.letFarRespond(), "1:0 2:0 ");
}

TEST("a lone write waits for no other batch, and takes held responses along") {
  TwoReplicas mesh;
  CHECK_TEXT(mesh.ask(wire::set(7, mesh.far, "v")), "");
  CHECK_TEXT(mesh.ask(wire::set(8, mesh.near, "v")), "8:0 ");
  CHECK_TEXT(mesh.writeBoth(), "");
  CHECK_TEXT(mesh.ask(wire::set(9, mesh.near, "v")), "1:0 9:0 ");
}

TEST("a read waits for no write of its batch, also if it asks a replica") {
  TwoReplicas mesh;
  mesh.ask(wire::set(1, mesh.near, "v"));
  CHECK_TEXT(mesh.ask(wire::set(2, mesh.far, "v") + wire::get(3, mesh.near)), "3:0 ");
  const std::string read = wire::get(4, mesh.near, ReadLevel::QUORUM);
  CHECK_TEXT(mesh.ask(read + wire::set(5, mesh.near, "v") + wire::set(6, mesh.far, "v")), "4:0 5:0 ");
}

TEST("the engine wakes up for the end of a hold") {
  TwoReplicas mesh;
  mesh.writeBoth();
  CHECK(mesh.host(1).engine.idleNs() == Gathering::HOLD_NS_MIN);
  mesh.pass(10);
  CHECK_TEXT(mesh.client.heard(), "1:0 ");
  CHECK(mesh.host(1).engine.idleNs() > Gathering::HOLD_NS_MAX);
}

TEST("a hold is longer after a long wait for the first replica, up to a limit") {
  TwoReplicas mesh;
  mesh.link(1, 2).holdsResponses = true;
  mesh.writeBoth();
  mesh.pass(20);
  mesh.link(1, 2).holdsResponses = false;
  mesh.carry();
  CHECK(mesh.client.heard().empty() && mesh.host(1).engine.idleNs() == Gathering::HOLD_NS_MAX);
}

TEST("a slow replica holds up the responses of others a few times, and then once after each pause") {
  TwoReplicas mesh;
  for (uint32_t i = 0; i < Gathering::TIMEOUTS_MAX; i++) mesh.timeOut();
  for (int pauses = 0; pauses < 2; pauses++) {
    CHECK_TEXT(mesh.writeBoth(), "1:0 ");
    mesh.letFarRespond();
    mesh.pass(Gathering::PAUSE_NS / 1'000'000);
    mesh.timeOut();
  }
}

TEST("holds go on while as many end in time as time out") {
  TwoReplicas mesh;
  for (uint32_t i = 0; i < 2 * Gathering::TIMEOUTS_MAX; i++) {
    mesh.timeOut();
    CHECK_TEXT(mesh.writeBoth(), "");
    CHECK_TEXT(mesh.letFarRespond(), "1:0 2:0 ");
  }
}

TEST("a held response leaves before its connection is closed, and when its node stops") {
  for (const bool isStopping : {false, true}) {
    TwoReplicas mesh;
    mesh.writeBoth();
    if (isStopping) mesh.host(1).engine.dismissClients();
    else mesh.host(1).engine.finish(mesh.client.connection());
    mesh.carry();
    CHECK_TEXT(mesh.client.heard(), "1:0 ");
  }
}

}  // namespace

TEST_MAIN
