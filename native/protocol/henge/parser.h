// Parses the requests of the binary protocol.
//
// parse() is a pure function of the bytes and of the connection's Gate. For requests on keys it yields the store's
// Operation, and it knows nothing of what becomes of that. Each part of a frame is checked as soon as it
// has arrived: the length with the first four bytes, the header with the first sixteen. So bytes of an invalid frame
// are never kept.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "../../store/spec.h"
#include "../../store/types.h"

namespace henge {

// What a connection may send now.
struct Gate {
  enum class Expects : uint8_t {
    HELLO,     // only HELLO
    PROOF,     // only AUTHENTICATE: the response to the HELLO was a challenge
    REQUESTS,  // anything but HELLO and AUTHENTICATE
  };
  Expects expects = Expects::HELLO;
  bool isPeer = false;  // it may use opcodes from FIRST_PEER_OPCODE up
  size_t frameBytesMax = 0;
  bool isForwarder = false;  // it may send TASKS
  uint32_t epoch = 0;        // the newest that a client has named in CLOCK
};

struct Request {
  // REFUSED and BROKEN get a response with the sentence.
  using Kind = protocol::RequestKind;
  Kind kind = Kind::BROKEN;
  uint16_t deadlineMs = 0;  // 0: none
  uint32_t id = 0;
  bool isFollower = false;  // its frame ends with `follows`
  uint32_t follows = 0;     // the id of an earlier request; 0: none
  size_t frameBytes = 0;    // the whole frame with its header; BROKEN: all bytes given to parse()
  std::string_view extras;  // CONTROL, REPLICATE, NODES, TASKS, CHANNEL
  uint64_t cursor = 0;      // WALK
  uint64_t horizon = 0;     // WALK, of CLEAR
  uint32_t keysWanted = 0;  // WALK, of SCAN
};

// Tells a person what was wrong with a request.
struct Sentence {
  char text[160];
};

// Reads the frame at the beginning of `bytes`. False: it is incomplete, and valid so far. *operation has key and value
// of every kind of request; they point into `bytes`. *sentence is written if the kind is REFUSED or BROKEN. HOT: runs
// once for each operation; no allocation, no copy.
bool parse(std::string_view bytes, const Gate& gate, Request* request, Operation* operation, Sentence* sentence);

// How many more bytes the incomplete frame in `bytes` needs, as far as can be told. parse() or parseReply() must have
// accepted `bytes` before.
size_t missingBytes(std::string_view bytes);

// The longest frame that a node with this limit of values takes, and the longest one before the response to HELLO.
size_t frameBytesMax(uint32_t valueBytesMax);
size_t helloFrameBytesMax();

}  // namespace henge
