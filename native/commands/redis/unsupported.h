// The commands of Redis that table.cc lacks. Errors name their features, and refusals are counted by their names.
#pragma once

#include <optional>

#include "words.h"

namespace henge::redis {

struct Unsupported {
  // Clients and exporters send a PROBE to find out what a server can do.
  enum Kind : uint8_t { FOR_APPS, PROBE };

  Kind kind;
  std::string_view feature;  // empty: its error is that of an unknown command
  std::string_view name;     // static text; the commands of a module share one, such as json.*
};

std::optional<Unsupported> findUnsupported(std::string_view word);
// The error for a command that is not in the table.
std::string unknownCommand(const Words& words);
// The list's own text of a name; empty: it is not there. Each name in the list has a blank on both sides.
std::string_view findInList(std::string_view list, std::string_view name);

}  // namespace henge::redis
