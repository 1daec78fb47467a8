#include "line.h"

#include <charconv>

namespace henge::resp {

namespace {

using Kind = Parsed::Kind;

constexpr size_t LINE_BYTES_MAX = 64 * 1024;
constexpr std::string_view BLANKS = " \t\r\v\f";

bool isBlank(char character) { return BLANKS.find(character) != std::string_view::npos; }

// Takes what follows a backslash between double quotes.
char takeEscaped(std::string_view* rest) {
  uint8_t byte = 0;
  const char* const digits = rest->data() + 1;
  if (rest->front() == 'x' && rest->size() >= 3 && std::from_chars(digits, digits + 2, byte, 16).ptr == digits + 2) {
    rest->remove_prefix(3);
    return static_cast<char>(byte);
  }
  const char named = rest->front();
  rest->remove_prefix(1);
  const size_t known = std::string_view("nrtba").find(named);
  return known == std::string_view::npos ? named : "\n\r\t\b\a"[known];
}

// Appends the first word of *rest to *to. False: a quote is not closed, or not at the end of its word.
bool takeWord(std::string_view* rest, std::string* to) {
  char quote = 0;
  while (!rest->empty() && (quote != 0 || !isBlank(rest->front()))) {
    const char character = rest->front();
    rest->remove_prefix(1);
    const bool mayEscape = quote != 0 && character == '\\' && !rest->empty();
    if (mayEscape && (quote == '"' || rest->front() == quote)) to->push_back(takeEscaped(rest));
    else if (quote != 0 && character == quote) return rest->empty() || isBlank(rest->front());
    else if (quote == 0 && (character == '"' || character == '\'')) quote = character;
    else to->push_back(character);
  }
  return quote == 0;
}

}  // namespace

Parsed parseLine(std::string_view bytes, const Limits& limits, Progress* progress, redis::Words* words,
                 std::string* unquoted) {
  constexpr Parsed HTTP{Kind::BROKEN, 0, "ERR Protocol error: this port speaks the protocol of Redis, not HTTP"};
  const size_t end = bytes.substr(0, LINE_BYTES_MAX + 1).find('\n', progress->checkedBytes);
  progress->checkedBytes = end == std::string_view::npos ? bytes.size() : 0;
  if (progress->checkedBytes > LINE_BYTES_MAX) return {Kind::BROKEN, 0, "ERR Protocol error: too big inline request"};
  if (end == std::string_view::npos) return {};
  std::string_view rest = bytes.substr(0, end);
  if (limits.isFirst && rest.find(" HTTP/") != std::string_view::npos) return HTTP;
  unquoted->clear();
  unquoted->reserve(end);  // so that the words stay where they are
  for (size_t blanks = 0; (blanks = rest.find_first_not_of(BLANKS)) != std::string_view::npos;) {
    rest.remove_prefix(blanks);
    const size_t begin = unquoted->size();
    if (!takeWord(&rest, unquoted)) return {Kind::BROKEN, 0, "ERR Protocol error: unbalanced quotes in request"};
    words->push_back(std::string_view(*unquoted).substr(begin));
  }
  if (words->empty()) return {Kind::NOTHING, end + 1, {}};
  if (redis::isWord(words->front(), "post") || redis::isWord(words->front(), "host:")) return HTTP;
  return {Kind::LINE, end + 1, {}};
}

}  // namespace henge::resp
