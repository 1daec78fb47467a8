// A walk over the keys of all leaders, which jobs build on. In each step it asks every node for the keys from one
// position on (walk_steps.h). It keeps those before the lowest position that a node reached, and before the first slot
// that no node led at that moment. So a key that exists throughout is found, however its slot moves.
//
// On the cluster port it skips the slots of other owners, and asks only this node until it meets a slot of another.
#pragma once

#include "call.h"

namespace henge::redis {

class ClusterScan : public Job {
 public:
  struct Wanted {
    int database = 0;  // -1: all
    std::string pattern = "*";
    std::string type;
    bool isCounted = false;
    uint64_t keysPerStep = UINT32_MAX;
    uint32_t ownedSince = SlotMap::NOW;  // on the cluster port
  };

  ClusterScan(const Call& call, Wanted wanted, uint64_t position);

  void next(std::vector<Task>* tasks) final;
  void take(size_t index, bool hasRun, std::string_view results) final;
  size_t bytes() const override;

 protected:
  // With `isCounted`, a key is two bytes: its database, and 1 if it expires.
  virtual void add(std::string_view key) = 0;
  // The keys that follow are those of a large slot. If it has to begin anew, goBack() may forget them.
  virtual void mark() {}
  virtual void goBack() {}
  // Called after each step. True: finish() is to be called.
  virtual bool isDone() { return isAtEnd(); }
  virtual void finish() = 0;
  // A slot has had no leader for `stalls` steps. False: the walk goes on waiting.
  virtual bool givesUp(uint32_t stalls);

  bool isAtEnd() const;
  uint32_t slotCount() const { return routes_.slotCount(); }

  uint64_t position_;
  uint32_t steps_ = 0;

 private:
  struct Reply {
    uint64_t next = 0;
    bool isAnew = false;
    std::string_view led;
    std::string_view keys;
  };

  std::vector<Reply> replies() const;
  bool join();

  Routes& routes_;
  const Wanted wanted_;
  const std::shared_ptr<const Rights> rights_;
  const std::string ownSlots_;  // empty: it covers all slots
  bool asksAll_;
  std::vector<std::string> responses_;
  uint32_t stalls_ = 0;
};

}  // namespace henge::redis
