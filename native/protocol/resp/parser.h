// Parses the commands of Redis clients (https://redis.io/docs/latest/develop/reference/protocol-spec/): arrays of bulk
// strings, and lines as people type them. Commands are the same in RESP2 and RESP3.
//
// The caller keeps the bytes of an incomplete command, and gives them again with those that follow. Progress remembers
// how far they were checked, so a large command is not read anew for each read. A command that is too large is refused
// at the length that shows it, and its long words are dropped as they come: the connection stays usable. A command
// with many words and bytes is given in parts, which the caller collects (large_command.h).
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "../../commands/redis/words.h"

namespace henge::resp {

struct Limits {
  size_t wordBytesMax = 0;
  size_t commandBytesMax = 0;
  bool isStranger = false;  // not authenticated: it may send no more than a HELLO needs
  bool isFirst = false;     // the connection has sent no command yet
  size_t partBytes = SIZE_MAX;
};

struct Progress {
  size_t checkedBytes = 0;  // of an incomplete command
  int64_t wordsLeft = 0;    // behind these
  size_t dropBytes = 0;     // of a word that is being dropped
  bool isDropping = false;  // the rest of the command is dropped
  size_t partsBytes = 0;    // of the command's earlier parts
};

struct Parsed {
  enum class Kind : uint8_t {
    INCOMPLETE,
    COMMAND,    // *words point into the bytes
    PART,       // likewise, and the command goes on; its last part is a COMMAND
    LINE,       // a command too; *words point into *unquoted
    NOTHING,    // an empty command
    TOO_LARGE,  // respond with the error; *words are as in PART, but one that was dropped has no data
    REST,       // further words of that command, likewise; it goes on while Progress::isDropping
    BROKEN,     // respond with the error, and close the connection
  };
  Kind kind = Kind::INCOMPLETE;
  size_t bytes = 0;  // that the caller must take off
  std::string_view error;
};

// Reads the command at the beginning of `bytes`. An error may point into *unquoted. HOT: once for each command; no
// copy.
Parsed parse(std::string_view bytes, const Limits& limits, Progress* progress, redis::Words* words,
             std::string* unquoted);

}  // namespace henge::resp
