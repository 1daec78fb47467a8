// The table of operations. Generated from src/protocol/opcodes.ts, which explains the columns, by
// scripts/protocol-header.mjs; do not edit.
#pragma once

#include <array>
#include <cstdint>

#include "spec.h"

namespace henge::protocol {

enum class RequestKind : uint8_t {
  BROKEN,
  REFUSED,
  OPERATION,
  REPLICATE,
  NODES,
  TASKS,
  NOOP,
  WALK,
  WATCH,
  CHANNEL,
  CONTROL,
};

enum class Presence : uint8_t {
  NEVER,
  MAYBE,
  ALWAYS,
};

enum class Right : uint8_t {
  FORBIDDEN,
  NONE,
  READ,
  WRITE,
};

enum class Change : uint8_t {
  NONE,
  KEY,
  PREFIX,
};

enum class Result : uint8_t {
  NONE,
  ITEM,
  NUMBER,
  LENGTH,
};

enum class Timed : uint8_t {
  GET,
  SET,
  DELETE,
  TOUCH,
  INCREMENT,
  APPEND,
  SCAN,
  CLEAR,
  REPLICATE,
  JAVASCRIPT,
  LOCK,
};

// A switch over one of these has no default, so the compiler notices a missing opcode.
enum class KeyOpcode : uint8_t {
  GET = 0x01,
  SET = 0x02,
  DELETE = 0x03,
  TOUCH = 0x04,
  INCREMENT = 0x05,
  APPEND = 0x06,
  LOCK = 0x0a,
  UNLOCK = 0x0b,
};

enum class WalkOpcode : uint8_t {
  SCAN = 0x07,
  CLEAR = 0x08,
};

enum class ChannelOpcode : uint8_t {
  PUBLISH = 0x09,
  LISTEN = 0x29,
  UNLISTEN = 0x2a,
};

enum class PeerOpcode : uint8_t {
  REPLICATE = 0x40,
  ITEMS = 0x41,
  QUERY = 0x42,
  USED = 0x4a,
  SYNCED = 0x44,
  HANDOVER = 0x46,
  INHERITED = 0x49,
  CLEAR_ROUND = 0x4d,
  CLEAR_MARKS = 0x4e,
};

struct Traits {
  const char* name = "";
  RequestKind kind{};
  uint8_t extrasBytes{};
  Presence key{};
  Presence value{};
  uint8_t flags{};
  Right right{};
  uint32_t feature{};
  uint16_t needsFeatureIf{};
  Change change{};
  Result result{};
  Timed timed{};
  bool crossesRegions{};
  uint8_t localFlag{};
  uint16_t isConditionalIf{};
  uint16_t usesItemIf{};
  uint16_t dependsOnItemIf{};
};

constexpr std::array<Traits, 256> makeTraits() {
  std::array<Traits, 256> table{};
  {
    Traits& row = table[0x01];
    row.name = "get";
    row.kind = RequestKind::OPERATION;
    row.key = Presence::ALWAYS;
    row.value = Presence::NEVER;
    row.flags = 0xdf;
    row.right = Right::READ;
    row.result = Result::ITEM;
    row.timed = Timed::GET;
    row.change = Change::NONE;
    row.dependsOnItemIf = 0x10;
  }
  {
    Traits& row = table[0x02];
    row.name = "set";
    row.kind = RequestKind::OPERATION;
    row.extrasBytes = 8;
    row.key = Presence::ALWAYS;
    row.value = Presence::MAYBE;
    row.flags = 0xff;
    row.right = Right::WRITE;
    row.feature = 0x01;
    row.needsFeatureIf = 0x08;
    row.result = Result::NONE;
    row.timed = Timed::SET;
    row.change = Change::KEY;
    row.crossesRegions = true;
    row.localFlag = 0x80;
    row.isConditionalIf = 0x30;
    row.usesItemIf = 0x30;
    row.dependsOnItemIf = 0x70;
  }
  {
    Traits& row = table[0x03];
    row.name = "delete";
    row.kind = RequestKind::OPERATION;
    row.key = Presence::ALWAYS;
    row.value = Presence::NEVER;
    row.flags = 0xf7;
    row.right = Right::WRITE;
    row.feature = 0x4000;
    row.needsFeatureIf = 0x10;
    row.result = Result::NONE;
    row.timed = Timed::DELETE;
    row.change = Change::KEY;
    row.crossesRegions = true;
    row.localFlag = 0x80;
    row.isConditionalIf = 0x30;
    row.usesItemIf = 0x10;
    row.dependsOnItemIf = 0x30;
  }
  {
    Traits& row = table[0x04];
    row.name = "touch";
    row.kind = RequestKind::OPERATION;
    row.extrasBytes = 8;
    row.key = Presence::ALWAYS;
    row.value = Presence::NEVER;
    row.flags = 0x6f;
    row.right = Right::WRITE;
    row.feature = 0x1000;
    row.needsFeatureIf = 0x28;
    row.result = Result::NONE;
    row.timed = Timed::TOUCH;
    row.change = Change::KEY;
    row.isConditionalIf = 0x28;
    row.usesItemIf = 0x100;
    row.dependsOnItemIf = 0x100;
  }
  {
    Traits& row = table[0x05];
    row.name = "increment";
    row.kind = RequestKind::OPERATION;
    row.extrasBytes = 24;
    row.key = Presence::ALWAYS;
    row.value = Presence::NEVER;
    row.flags = 0xcf;
    row.right = Right::WRITE;
    row.feature = 0x01;
    row.needsFeatureIf = 0x08;
    row.result = Result::NUMBER;
    row.timed = Timed::INCREMENT;
    row.change = Change::KEY;
    row.crossesRegions = true;
    row.localFlag = 0x40;
    row.isConditionalIf = 0x80;
    row.usesItemIf = 0x100;
    row.dependsOnItemIf = 0x100;
  }
  {
    Traits& row = table[0x06];
    row.name = "append";
    row.kind = RequestKind::OPERATION;
    row.extrasBytes = 8;
    row.key = Presence::ALWAYS;
    row.value = Presence::MAYBE;
    row.flags = 0xcf;
    row.right = Right::WRITE;
    row.feature = 0x01;
    row.needsFeatureIf = 0x08;
    row.result = Result::LENGTH;
    row.timed = Timed::APPEND;
    row.change = Change::KEY;
    row.crossesRegions = true;
    row.localFlag = 0x40;
    row.isConditionalIf = 0x80;
    row.usesItemIf = 0x100;
    row.dependsOnItemIf = 0x100;
  }
  {
    Traits& row = table[0x0a];
    row.name = "lock";
    row.kind = RequestKind::OPERATION;
    row.extrasBytes = 8;
    row.key = Presence::ALWAYS;
    row.value = Presence::MAYBE;
    row.flags = 0x0f;
    row.right = Right::WRITE;
    row.feature = 0x2000;
    row.needsFeatureIf = 0x100;
    row.result = Result::NONE;
    row.timed = Timed::SET;
    row.change = Change::KEY;
    row.isConditionalIf = 0x100;
    row.usesItemIf = 0x100;
    row.dependsOnItemIf = 0x100;
  }
  {
    Traits& row = table[0x0b];
    row.name = "unlock";
    row.kind = RequestKind::OPERATION;
    row.key = Presence::ALWAYS;
    row.value = Presence::NEVER;
    row.flags = 0x27;
    row.right = Right::WRITE;
    row.feature = 0x2000;
    row.needsFeatureIf = 0x100;
    row.result = Result::LENGTH;
    row.timed = Timed::DELETE;
    row.change = Change::KEY;
    row.isConditionalIf = 0x20;
    row.dependsOnItemIf = 0x20;
  }
  {
    Traits& row = table[0x07];
    row.name = "scan";
    row.kind = RequestKind::WALK;
    row.extrasBytes = 10;
    row.key = Presence::MAYBE;
    row.value = Presence::NEVER;
    row.flags = 0x48;
    row.right = Right::READ;
    row.result = Result::NONE;
    row.timed = Timed::SCAN;
    row.change = Change::NONE;
  }
  {
    Traits& row = table[0x08];
    row.name = "clear";
    row.kind = RequestKind::WALK;
    row.extrasBytes = 16;
    row.key = Presence::MAYBE;
    row.value = Presence::NEVER;
    row.flags = 0xc3;
    row.right = Right::WRITE;
    row.result = Result::NONE;
    row.timed = Timed::CLEAR;
    row.change = Change::PREFIX;
    row.crossesRegions = true;
    row.localFlag = 0x80;
  }
  {
    Traits& row = table[0x00];
    row.name = "noop";
    row.kind = RequestKind::NOOP;
    row.key = Presence::NEVER;
    row.value = Presence::NEVER;
    row.result = Result::NONE;
    row.change = Change::NONE;
    row.right = Right::NONE;
  }
  {
    Traits& row = table[0x0c];
    row.name = "clock";
    row.kind = RequestKind::NOOP;
    row.extrasBytes = 4;
    row.key = Presence::NEVER;
    row.value = Presence::NEVER;
    row.result = Result::NONE;
    row.change = Change::NONE;
    row.right = Right::NONE;
    row.feature = 0x20000;
    row.needsFeatureIf = 0x100;
  }
  {
    Traits& row = table[0x09];
    row.name = "publish";
    row.kind = RequestKind::CHANNEL;
    row.key = Presence::ALWAYS;
    row.value = Presence::MAYBE;
    row.result = Result::NONE;
    row.change = Change::NONE;
    row.right = Right::WRITE;
    row.feature = 0x40;
    row.needsFeatureIf = 0x100;
  }
  {
    Traits& row = table[0x29];
    row.name = "listen";
    row.kind = RequestKind::CHANNEL;
    row.extrasBytes = 1;
    row.key = Presence::MAYBE;
    row.value = Presence::NEVER;
    row.result = Result::NONE;
    row.change = Change::NONE;
    row.right = Right::READ;
    row.feature = 0x40;
    row.needsFeatureIf = 0x100;
  }
  {
    Traits& row = table[0x2a];
    row.name = "unlisten";
    row.kind = RequestKind::CHANNEL;
    row.extrasBytes = 1;
    row.key = Presence::MAYBE;
    row.value = Presence::NEVER;
    row.result = Result::NONE;
    row.change = Change::NONE;
    row.right = Right::NONE;
    row.feature = 0x40;
    row.needsFeatureIf = 0x100;
  }
  {
    Traits& row = table[0x26];
    row.name = "watch";
    row.kind = RequestKind::WATCH;
    row.key = Presence::NEVER;
    row.value = Presence::MAYBE;
    row.result = Result::NONE;
    row.change = Change::NONE;
    row.right = Right::READ;
  }
  {
    Traits& row = table[0x20];
    row.name = "hello";
    row.kind = RequestKind::CONTROL;
    row.extrasBytes = 12;
    row.key = Presence::MAYBE;
    row.value = Presence::MAYBE;
    row.result = Result::NONE;
    row.change = Change::NONE;
    row.right = Right::FORBIDDEN;
  }
  {
    Traits& row = table[0x24];
    row.name = "authenticate";
    row.kind = RequestKind::CONTROL;
    row.key = Presence::NEVER;
    row.value = Presence::MAYBE;
    row.result = Result::NONE;
    row.change = Change::NONE;
    row.right = Right::FORBIDDEN;
  }
  {
    Traits& row = table[0x21];
    row.name = "topology";
    row.kind = RequestKind::CONTROL;
    row.key = Presence::NEVER;
    row.value = Presence::NEVER;
    row.result = Result::NONE;
    row.change = Change::NONE;
    row.right = Right::NONE;
  }
  {
    Traits& row = table[0x22];
    row.name = "subscribe";
    row.kind = RequestKind::CONTROL;
    row.key = Presence::NEVER;
    row.value = Presence::NEVER;
    row.result = Result::NONE;
    row.change = Change::NONE;
    row.right = Right::NONE;
  }
  {
    Traits& row = table[0x23];
    row.name = "stats";
    row.kind = RequestKind::CONTROL;
    row.key = Presence::NEVER;
    row.value = Presence::NEVER;
    row.result = Result::NONE;
    row.change = Change::NONE;
    row.right = Right::NONE;
  }
  {
    Traits& row = table[0x25];
    row.name = "operate";
    row.kind = RequestKind::CONTROL;
    row.key = Presence::NEVER;
    row.value = Presence::MAYBE;
    row.result = Result::NONE;
    row.change = Change::NONE;
    row.right = Right::NONE;
  }
  {
    Traits& row = table[0x27];
    row.name = "forward";
    row.kind = RequestKind::CONTROL;
    row.key = Presence::MAYBE;
    row.value = Presence::NEVER;
    row.result = Result::NONE;
    row.change = Change::NONE;
    row.right = Right::NONE;
    row.feature = 0x10;
    row.needsFeatureIf = 0x100;
  }
  {
    Traits& row = table[0x28];
    row.name = "login";
    row.kind = RequestKind::BROKEN;
    row.key = Presence::NEVER;
    row.value = Presence::NEVER;
    row.result = Result::NONE;
    row.change = Change::NONE;
    row.right = Right::FORBIDDEN;
  }
  {
    Traits& row = table[0x40];
    row.name = "replicate";
    row.kind = RequestKind::REPLICATE;
    row.extrasBytes = 40;
    row.key = Presence::MAYBE;
    row.value = Presence::MAYBE;
    row.result = Result::NONE;
    row.timed = Timed::REPLICATE;
    row.change = Change::NONE;
    row.right = Right::FORBIDDEN;
  }
  {
    Traits& row = table[0x41];
    row.name = "items";
    row.kind = RequestKind::NODES;
    row.extrasBytes = 4;
    row.key = Presence::NEVER;
    row.value = Presence::MAYBE;
    row.result = Result::NONE;
    row.change = Change::NONE;
    row.right = Right::FORBIDDEN;
  }
  {
    Traits& row = table[0x42];
    row.name = "query";
    row.kind = RequestKind::NODES;
    row.extrasBytes = 24;
    row.key = Presence::ALWAYS;
    row.value = Presence::NEVER;
    row.result = Result::NONE;
    row.change = Change::NONE;
    row.right = Right::FORBIDDEN;
  }
  {
    Traits& row = table[0x4a];
    row.name = "used";
    row.kind = RequestKind::NODES;
    row.key = Presence::NEVER;
    row.value = Presence::MAYBE;
    row.result = Result::NONE;
    row.change = Change::NONE;
    row.right = Right::FORBIDDEN;
  }
  {
    Traits& row = table[0x44];
    row.name = "synced";
    row.kind = RequestKind::NODES;
    row.extrasBytes = 4;
    row.key = Presence::NEVER;
    row.value = Presence::MAYBE;
    row.result = Result::NONE;
    row.change = Change::NONE;
    row.right = Right::FORBIDDEN;
  }
  {
    Traits& row = table[0x46];
    row.name = "handover";
    row.kind = RequestKind::NODES;
    row.extrasBytes = 4;
    row.key = Presence::NEVER;
    row.value = Presence::MAYBE;
    row.result = Result::NONE;
    row.change = Change::NONE;
    row.right = Right::FORBIDDEN;
  }
  {
    Traits& row = table[0x49];
    row.name = "inherited";
    row.kind = RequestKind::NODES;
    row.extrasBytes = 4;
    row.key = Presence::NEVER;
    row.value = Presence::MAYBE;
    row.result = Result::NONE;
    row.change = Change::NONE;
    row.right = Right::FORBIDDEN;
  }
  {
    Traits& row = table[0x4d];
    row.name = "clear_round";
    row.kind = RequestKind::NODES;
    row.extrasBytes = 18;
    row.key = Presence::MAYBE;
    row.value = Presence::NEVER;
    row.result = Result::NONE;
    row.change = Change::NONE;
    row.right = Right::FORBIDDEN;
    row.feature = 0x20;
    row.needsFeatureIf = 0x100;
  }
  {
    Traits& row = table[0x4e];
    row.name = "clear_marks";
    row.kind = RequestKind::NODES;
    row.extrasBytes = 32;
    row.key = Presence::NEVER;
    row.value = Presence::MAYBE;
    row.result = Result::NONE;
    row.change = Change::NONE;
    row.right = Right::FORBIDDEN;
    row.feature = 0x20;
    row.needsFeatureIf = 0x100;
  }
  {
    Traits& row = table[0x43];
    row.name = "heartbeat";
    row.kind = RequestKind::CONTROL;
    row.extrasBytes = 32;
    row.key = Presence::MAYBE;
    row.value = Presence::NEVER;
    row.result = Result::NONE;
    row.change = Change::NONE;
    row.right = Right::FORBIDDEN;
  }
  {
    Traits& row = table[0x45];
    row.name = "pull";
    row.kind = RequestKind::CONTROL;
    row.extrasBytes = 16;
    row.key = Presence::NEVER;
    row.value = Presence::MAYBE;
    row.result = Result::NONE;
    row.change = Change::NONE;
    row.right = Right::FORBIDDEN;
  }
  {
    Traits& row = table[0x47];
    row.name = "probe";
    row.kind = RequestKind::CONTROL;
    row.key = Presence::NEVER;
    row.value = Presence::NEVER;
    row.result = Result::NONE;
    row.change = Change::NONE;
    row.right = Right::FORBIDDEN;
  }
  {
    Traits& row = table[0x48];
    row.name = "digests";
    row.kind = RequestKind::CONTROL;
    row.extrasBytes = 4;
    row.key = Presence::NEVER;
    row.value = Presence::MAYBE;
    row.result = Result::NONE;
    row.change = Change::NONE;
    row.right = Right::FORBIDDEN;
  }
  {
    Traits& row = table[0x4b];
    row.name = "census";
    row.kind = RequestKind::CONTROL;
    row.extrasBytes = 4;
    row.key = Presence::NEVER;
    row.value = Presence::MAYBE;
    row.result = Result::NONE;
    row.change = Change::NONE;
    row.right = Right::FORBIDDEN;
    row.feature = 0x02;
    row.needsFeatureIf = 0x100;
  }
  {
    Traits& row = table[0x4c];
    row.name = "tasks";
    row.kind = RequestKind::TASKS;
    row.extrasBytes = 1;
    row.key = Presence::NEVER;
    row.value = Presence::MAYBE;
    row.result = Result::NONE;
    row.change = Change::NONE;
    row.right = Right::FORBIDDEN;
    row.feature = 0x10;
    row.needsFeatureIf = 0x100;
  }
  return table;
}

// By opcode. A byte that is no opcode has the kind BROKEN.
inline constexpr std::array<Traits, 256> TRAITS = makeTraits();

constexpr const Traits& traitsOf(Opcode opcode) { return TRAITS[static_cast<uint8_t>(opcode)]; }

// Whether a column that ends in `If` is true of a request with these flags.
constexpr bool holds(uint16_t column, uint8_t flags) { return ((flags | 0x100) & column) != 0; }

}  // namespace henge::protocol
