#include "parser.h"

#include <algorithm>
#include <utility>

#include "../../commands/redis/results.h"
#include "../../store/spec.h"
#include "line.h"

namespace henge::resp {

namespace {

using Kind = Parsed::Kind;

// These limits are those of Redis.
constexpr int64_t WORDS_MAX = 1024 * 1024;
constexpr int64_t WORD_BYTES_MAX = 512 * 1024 * 1024;
constexpr int64_t STRANGERS_WORDS_MAX = 10;
constexpr int64_t STRANGERS_WORD_BYTES_MAX = 16 * 1024;
constexpr size_t DIGITS_MAX = 18;
constexpr size_t END_BYTES = 2;  // CR LF
// A SET is never given in parts, so that its value is not copied.
constexpr int64_t WHOLE_WORDS_MAX = 8;

Parsed broken(std::string_view error) { return {Kind::BROKEN, 0, error}; }

// Reads the number behind the mark at *at, and moves *at behind its line. NOTHING: it has read one.
Kind takeNumber(std::string_view bytes, size_t* at, int64_t* number) {
  size_t end = *at + 1;
  const bool isNegative = end < bytes.size() && bytes[end] == '-';
  const size_t first = end += isNegative ? 1 : 0;
  int64_t value = 0;
  for (; end < bytes.size() && bytes[end] >= '0' && bytes[end] <= '9'; end++) {
    if (end - first == DIGITS_MAX || (end > first && value == 0)) return Kind::BROKEN;
    value = value * 10 + (bytes[end] - '0');
  }
  if (end < bytes.size() && (end == first || bytes[end] != '\r')) return Kind::BROKEN;
  if (end + END_BYTES > bytes.size()) return Kind::INCOMPLETE;
  if (bytes[end + 1] != '\n') return Kind::BROKEN;
  *number = isNegative ? -value : value;
  *at = end + END_BYTES;
  return Kind::NOTHING;
}

// Reads the length of the word at *at, and moves *at to its bytes. NOTHING: it has read one.
Parsed takeLength(std::string_view bytes, const Limits& limits, size_t* at, size_t* length, std::string* text) {
  if (*at == bytes.size()) return {};
  if (bytes[*at] != '$') return broken(text->assign("ERR Protocol error: expected '$', got '") += {bytes[*at], '\''});
  int64_t number = 0;
  const Kind kind = takeNumber(bytes, at, &number);
  if (kind == Kind::BROKEN || number < 0 || number > WORD_BYTES_MAX)
    return broken("ERR Protocol error: invalid bulk length");
  if (limits.isStranger && number > STRANGERS_WORD_BYTES_MAX)
    return broken("ERR Protocol error: unauthenticated bulk length");
  *length = static_cast<size_t>(number);
  return {kind, 0, {}};
}

// Gives a word of a refused command, unless it is longer than any key. False: it has not arrived yet.
bool skim(std::string_view rest, size_t length, const Limits& limits, redis::Words* words) {
  const bool isKept = length <= std::min<size_t>(limits.wordBytesMax, protocol::Limit::KEY_BYTES_MAX);
  if (isKept && length > rest.size()) return false;
  if (words != nullptr) words->push_back(isKept ? rest.substr(0, length) : std::string_view());
  return true;
}

Parsed drop(std::string_view bytes, const Limits& limits, Progress* progress, redis::Words* words, std::string* text) {
  size_t at = 0;
  for (;; progress->wordsLeft--) {
    const size_t dropped = std::min(progress->dropBytes, bytes.size() - at);
    at += dropped;
    progress->dropBytes -= dropped;
    if (progress->dropBytes > 0) break;
    if (progress->wordsLeft == 0) {
      *progress = {};
      break;
    }
    if (at >= limits.partBytes) break;
    size_t length = 0;
    size_t wordAt = at;
    const Parsed head = takeLength(bytes, limits, &wordAt, &length, text);
    if (head.kind == Kind::BROKEN) return head;
    if (head.kind == Kind::INCOMPLETE || !skim(bytes.substr(wordAt), length, limits, words)) break;
    at = wordAt;
    progress->dropBytes = length + END_BYTES;
  }
  return {at == 0 ? Kind::INCOMPLETE : Kind::REST, at, {}};
}

Parsed endPart(Progress* progress) {
  progress->partsBytes += progress->checkedBytes;
  return {Kind::PART, std::exchange(progress->checkedBytes, 0), {}};
}

// Reads the words of an array from *progress on.
Parsed takeWords(std::string_view bytes, const Limits& limits, Progress* progress, redis::Words* words,
                 std::string* text) {
  for (; progress->wordsLeft > 0; progress->wordsLeft--) {
    size_t at = progress->checkedBytes;
    if (at >= limits.partBytes && progress->wordsLeft > WHOLE_WORDS_MAX) return endPart(progress);
    size_t length = 0;
    const Parsed head = takeLength(bytes, limits, &at, &length, text);
    if (head.kind != Kind::NOTHING) return head;
    const size_t end = at + length + END_BYTES;
    if (length > limits.wordBytesMax || progress->partsBytes + end > limits.commandBytesMax) {
      if (!skim(bytes.substr(at), length, limits, words)) return {};
      *progress = {0, progress->wordsLeft - 1, length + END_BYTES, true};
      const bool isLong = length > limits.wordBytesMax;
      return {Kind::TOO_LARGE, at, isLong ? redis::Error::TOO_LARGE : "ERR a command has at most 32 MiB"};
    }
    if (end > bytes.size()) return {};
    if (bytes[end - 2] != '\r' || bytes[end - 1] != '\n') return broken("ERR Protocol error: invalid bulk length");
    if (words != nullptr) words->emplace_back(bytes.data() + at, length);
    progress->checkedBytes = end;
  }
  return {Kind::COMMAND, std::exchange(*progress, {}).checkedBytes, {}};
}

}  // namespace

Parsed parse(std::string_view bytes, const Limits& limits, Progress* progress, redis::Words* words,
             std::string* unquoted) {
  if (bytes.empty()) return {};
  words->clear();
  if (progress->isDropping) return drop(bytes, limits, progress, words, unquoted);
  if (progress->partsBytes > 0) {
    const Parsed next = takeWords(bytes, limits, progress, words, unquoted);
    return next.kind == Kind::INCOMPLETE && !words->empty() ? endPart(progress) : next;
  }
  if (bytes[0] != '*') return parseLine(bytes, limits, progress, words, unquoted);
  if (progress->wordsLeft > 0) {
    // The earlier words may have moved in memory, so a command or part that is complete at last is read once more.
    const Parsed rest = takeWords(bytes, limits, progress, nullptr, unquoted);
    if (rest.kind == Kind::INCOMPLETE || rest.kind == Kind::BROKEN) return rest;
  }
  size_t at = 0;
  int64_t count = 0;
  const Kind kind = takeNumber(bytes, &at, &count);
  if (kind == Kind::INCOMPLETE) return {};
  if (kind == Kind::BROKEN || count > WORDS_MAX) return broken("ERR Protocol error: invalid multibulk length");
  if (limits.isStranger && count > STRANGERS_WORDS_MAX)
    return broken("ERR Protocol error: unauthenticated multibulk length");
  if (count <= 0) return {Kind::NOTHING, at, {}};
  *progress = {at, count, 0, false};
  return takeWords(bytes, limits, progress, words, unquoted);
}

}  // namespace henge::resp
