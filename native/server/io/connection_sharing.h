// Messages between the workers of a node, by which they share its connections evenly.
//
// The kernel spreads new connections by a hash of their addresses, so one worker may get two that stay for days, and
// another worker none. A worker that accepts a connection passes it to the worker with the fewest: as a descriptor, in
// a message to that worker's mailbox. The mailbox is a Unix datagram socket without a file. Every process on the
// machine can send to it, so messages of other users are ignored. A message without a descriptor wakes a worker that
// has events for its watchers (native/store/events.h). Feeds between the workers begin here too: one end of a socket
// pair is passed like a connection.
#pragma once

#include <sys/socket.h>

#include <cstdint>
#include <string>

#include "../engine/transport.h"

namespace henge {

class ConnectionSharing {
 public:
  // Opens the mailbox of the worker at `workerIndex` in the memory with this incarnation.
  ConnectionSharing(const std::string& incarnation, uint32_t workerIndex);
  ~ConnectionSharing();
  ConnectionSharing(const ConnectionSharing&) = delete;
  ConnectionSharing& operator=(const ConnectionSharing&) = delete;

  // The mailbox's descriptor, which is readable when there are messages; -1: the mailbox could not be opened.
  int mailbox() const { return mailbox_; }
  // Passes a connection to the worker at `workerIndex`. False: that worker did not get it, and the caller must serve
  // it. A descriptor of -1 only wakes the worker.
  bool pass(int descriptor, uint32_t workerIndex, Speaks speaks = Speaks::HENGE) const;
  // Wakes workers, a bit for each worker index, so that they read events.
  void wake(uint32_t workers) const;
  // Takes the next connection that was passed to this worker; -1: there is none. LOST: the kernel has closed one,
  // because this process has no descriptor left.
  static constexpr int LOST = -2;
  int take(Speaks* speaks) const;

 private:
  const std::string name_;
  int mailbox_ = -1;
};

}  // namespace henge
