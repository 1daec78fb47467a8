// Runs operations at their levels: on this node's store, and then on as many replicas as the level needs. The result of
// an operation that waits for replicas goes to its asker later.
#pragma once

#include <memory>
#include <string_view>

#include "../replication/leader.h"
#include "worker.h"

namespace henge {

// The receiver of results that had to wait.
class Askers {
 public:
  // `operation` has the request's opcode and flags only.
  virtual void answer(const Asker& asker, const Operation& operation, const Answer& answer, std::string_view value) = 0;

 protected:
  ~Askers() = default;
};

class Executor final : private Verdicts {
 public:
  Executor(Worker& worker, LinkOutlet& links, Askers& askers);

  Worker& worker() { return worker_; }
  Leader& leader() { return leader_; }
  const Leader& leader() const { return leader_; }
  // Called once for each chunk and tick.
  void look(uint64_t nowNs) {
    nowNs_ = nowNs;
    leader_.look(nowNs);
  }

  // Runs a prepared operation. `out` receives the value of a GET. False: the asker gets the result later.
  // HOT: once for each operation; allocates only for one that waits.
  bool run(Operation* operation, const Asker& asker, char* out, Answer* answer) {
    const bool isOne = (operation->flags & protocol::RequestFlag::LEVEL_MASK) == 0;
    operation->acksNeeded = isOne ? uint8_t{0} : leader_.votesFor(*operation);
    if (operation->acksNeeded > 0) return runWithVotes(*operation, asker, out, answer);
    *answer = worker_.execute(*operation, out);
    if (worker_.written().linkCount > 0) leader_.send(worker_.written());
    return true;
  }

 private:
  bool runWithVotes(const Operation& operation, const Asker& asker, char* out, Answer* answer);
  void confirmed(const Pending& pending) override;
  void failed(const Pending& pending) override;
  void outdated(Pending pending) override;
  void tell(const Pending& pending, const Answer& answer, std::string_view value);

  Worker& worker_;
  Askers& askers_;
  Leader leader_;
  uint64_t nowNs_ = 0;
  std::unique_ptr<char[]> scratch_;  // room for one value; allocated when a quorum read is first repeated
};

}  // namespace henge
