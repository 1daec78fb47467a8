// Glob patterns: *, ?, [abc], [^a-c], and \ before a character that is meant as it is.
//
// Matching never goes back. It keeps one bit for each element of the pattern, set if the text so far can end there, and
// moves 64 bits at a time (Shift-And: Baeza-Yates and Gonnet, 1992). The longest pattern against the longest key takes
// a million steps, where backtracking takes 67 million.
#pragma once

#include <bitset>
#include <cstdint>
#include <string_view>
#include <vector>

namespace henge::redis {

constexpr size_t PATTERN_BYTES_MAX = 1024;

// The beginning of a pattern, up to its first character with a special meaning.
inline std::string_view literalPartOf(std::string_view pattern) {
  return pattern.substr(0, pattern.find_first_of("*?[\\"));
}

class Pattern {
 public:
  // `text` has at most PATTERN_BYTES_MAX bytes, and must outlive the pattern.
  explicit Pattern(std::string_view text);

  bool matches(std::string_view text);
  // The most work that matches() takes for a text of this length (../budget.h).
  uint64_t costNs(size_t bytes) const { return 2 * bytes * width_; }

 private:
  static constexpr size_t CHARACTERS = 256;

  const uint64_t* rowOf(char character);

  bool matchesEmpty_;
  std::vector<std::string_view> elements_;  // each stands for one character
  size_t width_ = 0;                        // words of a set of bits
  std::vector<uint64_t> stars_;             // bit i: a star follows the first i elements
  std::vector<uint64_t> rows_;              // for each character: the elements that stand for it
  std::bitset<CHARACTERS> hasRow_;          // rows are filled when they are first needed
};

}  // namespace henge::redis
