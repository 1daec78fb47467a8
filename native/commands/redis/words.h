// A command as a list of words, and the ways in which commands read their words: as options and numbers.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "../../store/bytes.h"

namespace henge::redis {

using Words = std::vector<std::string_view>;

// Compares without regard to the case of `word`.
inline bool isWord(std::string_view word, std::string_view lowercase) {
  if (word.size() != lowercase.size()) return false;
  for (size_t i = 0; i < word.size(); i++) {
    const bool isUpper = word[i] >= 'A' && word[i] <= 'Z';
    if ((isUpper ? word[i] + ('a' - 'A') : word[i]) != lowercase[i]) return false;
  }
  return true;
}
std::string lowercaseOf(std::string_view word);
// The beginning of a word, for an error message.
std::string shown(std::string_view word);

// Accepts only the text that the number would be printed as: no sign +, no blanks, no leading zeros.
bool readInteger(std::string_view word, int64_t* number);
bool readCursor(std::string_view word, uint64_t* cursor);
bool readFloat(std::string_view word, long double* number);
std::string textOfFloat(long double number);
// The fewest digits that give the number back, in the notation of Redis' scores.
std::string textOfDouble(double number);

// Commands are kept and sent as a u32 number of words, and then each word as a u32 length and its bytes.
void appendCount(std::string* to, size_t count);
void appendWord(std::string* to, std::string_view word);
void appendWords(std::string* to, const Words& words);
size_t packedBytesOf(const Words& words);
// Writes packedBytesOf(words) bytes.
void packWords(char* to, const Words& words);
// These take from the front of *from. False: it does not begin with a whole one.
// Hot path: it runs for each field of a hash and each member of a sorted set.
inline bool takeWord(std::string_view* from, std::string_view* word) {
  if (from->size() < sizeof(uint32_t)) return false;
  const size_t length = load<uint32_t>(from->data());
  if (length > from->size() - sizeof(uint32_t)) return false;
  *word = from->substr(sizeof(uint32_t), length);
  from->remove_prefix(sizeof(uint32_t) + length);
  return true;
}
bool takeWords(std::string_view* from, Words* words);
// The number of a command's words; 0: there is none.
size_t takeCount(std::string_view* from);

}  // namespace henge::redis
