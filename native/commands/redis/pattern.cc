#include "pattern.h"

#include <algorithm>
#include <cassert>

namespace henge::redis {

namespace {

constexpr size_t BITS = 64;
constexpr size_t WIDTH_MAX = PATTERN_BYTES_MAX / BITS + 1;

// Takes a class such as "a-c]" off the pattern. A class without an end takes the rest.
bool takeClass(std::string_view* pattern, char character) {
  std::string_view rest = *pattern;
  const bool isNegated = !rest.empty() && rest[0] == '^';
  rest.remove_prefix(isNegated ? 1 : 0);
  bool isIn = false;
  while (!rest.empty() && rest[0] != ']') {
    const bool isEscaped = rest[0] == '\\' && rest.size() >= 2;
    const bool isRange = !isEscaped && rest.size() >= 3 && rest[1] == '-';
    const size_t length = isEscaped ? 2 : isRange ? 3 : 1;
    const char last = rest[length - 1];
    const char first = isRange ? rest[0] : last;
    isIn = isIn || (character >= std::min(first, last) && character <= std::max(first, last));
    rest.remove_prefix(length);
  }
  *pattern = rest.substr(rest.empty() ? 0 : 1);
  return isIn != isNegated;
}

// Takes the element that stands for one character off the pattern. False: it does not stand for this one.
bool takeElement(std::string_view* pattern, char character) {
  const char first = pattern->front();
  pattern->remove_prefix(1);
  if (first == '[') return takeClass(pattern, character);
  if (first != '\\' || pattern->empty()) return first == '?' || first == character;
  const char meant = pattern->front();
  pattern->remove_prefix(1);
  return meant == character;
}

}  // namespace

// As in Redis, ** needs a character.
Pattern::Pattern(std::string_view text) : matchesEmpty_(text.empty() || text == "*"), stars_(WIDTH_MAX) {
  assert(text.size() <= PATTERN_BYTES_MAX);
  while (!text.empty()) {
    const std::string_view element = text;
    takeElement(&text, 0);
    if (element[0] == '*') stars_[elements_.size() / BITS] |= uint64_t{1} << elements_.size() % BITS;
    else elements_.push_back(element.substr(0, element.size() - text.size()));
  }
  width_ = elements_.size() / BITS + 1;
  rows_.resize(CHARACTERS * width_);
}

const uint64_t* Pattern::rowOf(char character) {
  const auto number = static_cast<uint8_t>(character);
  uint64_t* const row = rows_.data() + number * width_;
  if (hasRow_[number]) return row;
  hasRow_[number] = true;
  for (size_t i = 0; i < elements_.size(); i++) {
    std::string_view element = elements_[i];
    if (takeElement(&element, character)) row[i / BITS] |= uint64_t{1} << i % BITS;
  }
  return row;
}

bool Pattern::matches(std::string_view text) {
  if (text.empty()) return matchesEmpty_;
  const size_t last = width_ - 1;
  const uint64_t end = uint64_t{1} << elements_.size() % BITS;
  const uint64_t* const stars = stars_.data();
  uint64_t reached[WIDTH_MAX] = {1};  // bit i: the first i elements match the text so far
  for (const char character : text) {
    if ((reached[last] & stars[last] & end) != 0) return true;
    const uint64_t* const row = rowOf(character);
    uint64_t carry = 0;
    uint64_t any = 0;
    for (size_t i = 0; i <= last; i++) {
      const uint64_t moved = reached[i] & row[i];
      any |= reached[i] = moved << 1 | carry | (reached[i] & stars[i]);
      carry = moved >> (BITS - 1);
    }
    if (any == 0) return false;
  }
  return (reached[last] & end) != 0;
}

}  // namespace henge::redis
