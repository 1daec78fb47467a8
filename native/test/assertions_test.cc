// The assertions on the rules of docs/internals/replication.md end a process that breaks one. Each test breaks a rule
// in a child process, by calling below the layer that enforces it.
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <csignal>
#include <functional>

#include "support/cluster.h"

namespace {

using namespace cluster;

// Node 1 leads all slots, and has a link to its replica on node 2.
struct Pair {
  Pair() {
    for (Node* node : {&leader, &replica}) CHECK(node->install(1, 2, "1 2", true));
  }

  Node leader{1};
  Node replica{2};
  Link link{leader, leader.worker(), replica};
};

// Returns what the child wrote to stderr if it aborted, and else nothing.
std::string abortMessageOf(const std::function<void(Pair&)>& action) {
  int ends[2];
  CHECK(pipe(ends) == 0);
  const pid_t child = fork();
  CHECK(child >= 0);
  if (child == 0) {
    const rlimit noCoreDump{0, 0};
    setrlimit(RLIMIT_CORE, &noCoreDump);
    dup2(ends[1], STDERR_FILENO);
    try {
      Pair nodes;
      action(nodes);
      _exit(0);
    } catch (const check::Failed&) {
      _exit(1);
    }
  }
  close(ends[1]);
  std::string message;
  char bytes[512];
  for (ssize_t count = 0; (count = read(ends[0], bytes, sizeof bytes)) > 0;)
    message.append(bytes, static_cast<size_t>(count));
  close(ends[0]);
  int status = 0;
  CHECK(waitpid(child, &status, 0) == child);
  return WIFSIGNALED(status) && WTERMSIG(status) == SIGABRT ? message : "";
}

bool abortsWith(std::string_view text, const std::function<void(Pair&)>& action) {
  return abortMessageOf(action).find(text) != std::string::npos;
}

Hold lockFirstSlot(Node& node) { return Hold(node.worker().store().locker(), node.worker().store().segmentOf(0)); }

void addFlags(Node& node, uint8_t flags) {
  const Hold hold = lockFirstSlot(node);
  changeFlags(node.worker().view(), 0, 0, flags);
}

// The last step of a write to slot 0, without the check of Admission.
void writeUnchecked(Node& node, const Version& base = {}) {
  const Hold hold = lockFirstSlot(node);
  Draft draft;
  draft.version = {1, 1'000, node.number};
  Written written;
  noteWrite(node.worker().store(), node.copies().links, operation(Opcode::SET, "key"), draft, base, &written);
}

TEST("a write and a seal that keep the rules end no process") {
  CHECK(abortsWith("the end was reached", [](Pair& nodes) {
    writeUnchecked(nodes.leader);
    nodes.leader.copies().links.acknowledge(nodes.link.handle(), 1);
    addFlags(nodes.leader, SlotFlag::SEALED);
    addFlags(nodes.leader, SlotFlag::GIVEN);
    fputs("the end was reached", stderr);
    abort();
  }));
}

TEST("a write aborts on a replica, and on a leader that is deposed or has sealed or given the slot") {
  CHECK(abortsWith("rule 4:", [](Pair& nodes) { writeUnchecked(nodes.replica); }));
  const auto writeAfter = [](const std::vector<uint8_t>& flags) {
    return [flags](Pair& nodes) {
      for (const uint8_t flag : flags) addFlags(nodes.leader, flag);
      writeUnchecked(nodes.leader);
    };
  };
  CHECK(abortsWith("rule 4:", writeAfter({SlotFlag::DEPOSED})));
  CHECK(abortsWith("rule 33: a sealed slot", writeAfter({SlotFlag::SEALED})));
  CHECK(abortsWith("rule 34:", writeAfter({SlotFlag::SEALED, SlotFlag::GIVEN})));
}

TEST("a write aborts if its version is not above the key's last one") {
  CHECK(abortsWith("rule 1:", [](Pair& nodes) { writeUnchecked(nodes.leader, {1, 1'000, 2}); }));
}

TEST("an acknowledgement aborts if its write was not noted as in flight") {
  CHECK(abortsWith("rule 9:", [](Pair& nodes) { nodes.leader.copies().links.acknowledge(nodes.link.handle(), 1); }));
}

TEST("a frame for a full link aborts") {
  CHECK(abortsWith("rule 9:", [](Pair& nodes) {
    const Hold hold = lockFirstSlot(nodes.leader);
    nodes.leader.copies().links.setFull(nodes.link.handle(), true);
    nodes.leader.copies().links.noteSent(nodes.link.handle(), 0, 1);
  }));
}

TEST("a slot's state neither changes nor admits a peer's write without its segment's lock") {
  CHECK(abortsWith("rule 8:", [](Pair& nodes) { changeFlags(nodes.leader.worker().view(), 0, 0, SlotFlag::SEALED); }));
  CHECK(abortsWith("rule 4:", [](Pair& nodes) { nodes.replica.copies().handOver.hasSay(0, {1, 1}); }));
}

TEST("only the leader seals a slot, and only a sealed slot is given or settled") {
  CHECK(abortsWith("rule 33: only the leader", [](Pair& nodes) { addFlags(nodes.replica, SlotFlag::SEALED); }));
  CHECK(abortsWith("rule 33: only a sealed", [](Pair& nodes) { addFlags(nodes.leader, SlotFlag::GIVEN); }));
  CHECK(abortsWith("rule 32:", [](Pair& nodes) { addFlags(nodes.leader, SlotFlag::SETTLED); }));
}

TEST("a replica becomes the leader only with a new replica set that names it first") {
  const auto promote = [](bool beginsReplicaSet) {
    return [beginsReplicaSet](Pair& nodes) {
      const Hold hold = lockFirstSlot(nodes.replica);
      const View& view = nodes.replica.worker().view();
      if (beginsReplicaSet) beginReplicaSet(view, 0, view.replicaSetCopy(0));
      setMoment(view, 0, {SlotState::PRIMARY, 0, 1, 2, 1});
    };
  };
  CHECK(abortsWith("rule 8: role and epoch", promote(false)));
  CHECK(abortsWith("rule 34:", promote(true)));
}

}  // namespace

TEST_MAIN
