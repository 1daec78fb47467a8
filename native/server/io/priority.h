// Lets the calling thread go before others where they compete for a processor. Otherwise requests wait for JavaScript,
// of this node and of others on the machine: Linux lets a busy thread go on for some milliseconds.
//
// The thread is a real-time thread as long as it needs little time. A busy one would keep others from their work, so it
// then has only a larger share than they do. Both need a privilege, which root has and deploy/henge.service grants.
#pragma once

#include <cstdint>

namespace henge {

class Priority {
 public:
  Priority();
  // The same thread calls this in every round. Every 100 ms, it looks how busy the thread was.
  void look(uint64_t nowNs);

 private:
  void goFirst();
  void share();

  const int niceness_;  // the thread's own
  bool mayGoFirst_ = false;
  bool goesFirst_ = false;
  uint64_t lookedAtNs_ = 0;
  uint64_t usedNs_ = 0;  // processor time of the thread until then
};

}  // namespace henge
