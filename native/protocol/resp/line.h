// Parses an inline command: a line of words, which may be in quotes.
//
// A web page can make a browser send a request to this port, and the lines of its body would be commands. So a line
// that belongs to HTTP ends the connection.
#pragma once

#include "parser.h"

namespace henge::resp {

Parsed parseLine(std::string_view bytes, const Limits& limits, Progress* progress, redis::Words* words,
                 std::string* unquoted);

}  // namespace henge::resp
