#include "control_queue.h"

#include <algorithm>
#include <utility>

namespace henge {

// Busy clients must keep out neither new clients nor other nodes.
bool ControlQueue::hasRoomFor(const Connection& connection) const {
  const bool isFull = frames_.size() >= FRAMES_MAX && connection.node == 0;
  return connection.controlFrames < (isFull ? 1 : FRAMES_OF_ONE_MAX);
}

void ControlQueue::add(Connection& connection, ControlFrame frame) {
  connection.controlFrames++;
  if (connection.redis == nullptr && !connection.isOfNode()) connection.controlResponses++;
  frames_.push_back(std::move(frame));
}

void ControlQueue::forget(const Connection& connection) {
  if (connection.controlFrames == 0) return;
  const auto isItsOwn = [&](const ControlFrame& frame) { return frame.connection == connection.number; };
  frames_.erase(std::remove_if(frames_.begin(), frames_.end(), isItsOwn), frames_.end());
}

std::vector<ControlFrame> ControlQueue::take() {
  round_++;
  std::vector<ControlFrame> taken;
  std::vector<ControlFrame> left;
  for (ControlFrame& frame : frames_) {
    Connection& connection = *connections_.find(frame.connection);
    const bool isClients = connection.state == Connection::State::OPEN && connection.node == 0;
    if (isClients && connection.controlRound == round_) {
      left.push_back(std::move(frame));
      continue;
    }
    connection.controlRound = round_;
    connection.controlFrames--;
    taken.push_back(std::move(frame));
  }
  frames_ = std::move(left);
  return taken;
}

}  // namespace henge
