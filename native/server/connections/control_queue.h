// The frames that wait for JavaScript, within limits that keep busy clients from holding up others.
#pragma once

#include <string>
#include <vector>

#include "connection.h"

namespace henge {

// A frame that JavaScript responds to. Owns its bytes.
struct ControlFrame {
  int32_t connection;
  uint16_t node;  // number of the node that sent it; 0: a client
  uint32_t requestId;
  protocol::Opcode opcode;
  std::string extras;
  std::string key;
  std::string value;
};

class ControlQueue {
 public:
  // Frames of one connection that may wait; further ones are refused with BUSY. While FRAMES_MAX wait in all, each
  // client may have one, so that busy clients keep no others out.
  static constexpr size_t FRAMES_OF_ONE_MAX = 16;
  static constexpr size_t FRAMES_MAX = 1024;
  // The largest value of a client's frame, which is copied for JavaScript. Most commands need 100 bytes.
  static constexpr size_t VALUE_BYTES_MAX = 4096;
  // A link to another region may have certificates. Such a command is taken only while few frames wait.
  static constexpr size_t COMMAND_BYTES_MAX = 88 * 1024;  // holds the longest key in base64
  static constexpr size_t FEW_FRAMES = 64;

  explicit ControlQueue(ConnectionTable& connections) : connections_(connections) {}

  bool isEmpty() const { return frames_.empty(); }
  bool hasFew() const { return frames_.size() < FEW_FRAMES; }
  bool hasRoomFor(const Connection& connection) const;
  void add(Connection& connection, ControlFrame frame);
  void forget(const Connection& connection);
  // The frames that JavaScript is to respond to next: all frames of nodes and of connections that are not greeted yet,
  // and one of each client, so that clients with many of them wait longest. The others are left to the next call.
  std::vector<ControlFrame> take();

 private:
  ConnectionTable& connections_;
  std::vector<ControlFrame> frames_;
  uint64_t round_ = 0;
};

}  // namespace henge
