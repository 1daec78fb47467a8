#include "words.h"

#include <algorithm>
#include <cctype>
#include <cerrno>
#include <charconv>
#include <cmath>
#include <cstdio>
#include <cstdlib>

#include "../../store/bytes.h"
#include "../buffers.h"

namespace henge::redis {

namespace {

constexpr size_t SHOWN_BYTES_MAX = 128;
// The largest long double has 4,933 digits before the point.
constexpr size_t FLOAT_BYTES_MAX = 5 * 1024;

template <typename Number>
bool readAll(std::string_view word, Number* number) {
  const auto [end, error] = std::from_chars(word.data(), word.data() + word.size(), *number);
  return error == std::errc() && end == word.data() + word.size();
}

}  // namespace

std::string lowercaseOf(std::string_view word) {
  std::string lowercase(word);
  for (char& one : lowercase) one = one >= 'A' && one <= 'Z' ? static_cast<char>(one + ('a' - 'A')) : one;
  return lowercase;
}

std::string shown(std::string_view word) {
  return std::string(word.substr(0, std::min(SHOWN_BYTES_MAX, word.find('\0'))));
}

bool readInteger(std::string_view word, int64_t* number) {
  if (word.empty()) return false;
  const size_t first = word[0] == '-' ? 1 : 0;
  return (word.size() == 1 || word[first] != '0') && readAll(word, number);
}

bool readCursor(std::string_view word, uint64_t* cursor) { return readAll(word, cursor); }

bool readFloat(std::string_view word, long double* number) {
  if (word.empty() || word.size() >= FLOAT_BYTES_MAX || isspace(static_cast<uint8_t>(word[0])) != 0) return false;
  const std::string text(word);
  char* end = nullptr;
  errno = 0;
  *number = strtold(text.c_str(), &end);
  const bool isOutOfRange = errno == ERANGE && (std::isinf(*number) || *number == 0);
  return end == text.c_str() + text.size() && !isOutOfRange && !std::isnan(*number);
}

std::string textOfFloat(long double number) {
  std::string text(FLOAT_BYTES_MAX, 0);
  text.resize(static_cast<size_t>(snprintf(text.data(), text.size(), "%.17Lf", number)));
  text.erase(text.find_last_not_of('0') + 1);
  if (text.back() == '.') text.pop_back();
  return text == "-0" ? "0" : text;
}

std::string textOfDouble(double number) {
  if (std::isnan(number)) return "nan";
  const std::string sign = std::signbit(number) ? "-" : "";
  number = std::fabs(number);
  if (std::isinf(number)) return sign + "inf";
  if (number <= 0x1p62 && number == std::trunc(number)) return sign + std::to_string(static_cast<int64_t>(number));
  char text[32];
  for (int decimals = std::isnormal(number) ? 14 : 0; decimals <= 16; decimals++) {
    snprintf(text, sizeof text, "%#.*e", decimals, number);
    if (strtod(text, nullptr) == number) break;
  }
  char* const mark = strchr(text, 'e');
  const long exponent = strtol(mark + 1, nullptr, 10);
  std::string digits = std::string(text, mark).erase(1, 1);
  digits.erase(digits.find_last_not_of('0') + 1);
  const long zeros = exponent + 1 - static_cast<long>(digits.size());  // negative: decimals
  if (zeros >= 0 && zeros < 8) return sign + digits.append(static_cast<size_t>(zeros), '0');
  if (zeros < 0 && (zeros > -7 || std::labs(exponent) < 4)) {
    if (exponent < 0) return sign + "0." + digits.insert(0, static_cast<size_t>(-exponent - 1), '0');
    return sign + digits.insert(static_cast<size_t>(exponent) + 1, ".");
  }
  if (digits.size() > 1) digits.insert(1, ".");
  return sign + digits + (exponent < 0 ? "e" : "e+") + std::to_string(exponent);
}

void appendCount(std::string* to, size_t count) {
  char bytes[sizeof(uint32_t)];
  store(bytes, static_cast<uint32_t>(count));
  to->append(bytes, sizeof bytes);
}

void appendWord(std::string* to, std::string_view word) {
  makeRoom(to, sizeof(uint32_t) + word.size());
  appendCount(to, word.size());
  to->append(word);
}

void appendWords(std::string* to, const Words& words) {
  const size_t bytes = packedBytesOf(words);
  makeRoom(to, bytes);
  to->resize(to->size() + bytes);
  packWords(to->data() + to->size() - bytes, words);
}

size_t packedBytesOf(const Words& words) {
  size_t bytes = sizeof(uint32_t);
  for (const std::string_view word : words) bytes += sizeof(uint32_t) + word.size();
  return bytes;
}

void packWords(char* to, const Words& words) {
  to = store(to, static_cast<uint32_t>(words.size()));
  for (const std::string_view word : words)
    to = std::copy(word.begin(), word.end(), store(to, static_cast<uint32_t>(word.size())));
}

size_t takeCount(std::string_view* from) {
  if (from->size() < sizeof(uint32_t)) return 0;
  const size_t count = load<uint32_t>(from->data());
  from->remove_prefix(sizeof(uint32_t));
  return count;
}

bool takeWords(std::string_view* from, Words* words) {
  words->clear();
  const size_t count = takeCount(from);
  words->reserve(std::min(count, from->size() / sizeof(uint32_t)));
  for (std::string_view word; words->size() < count; words->push_back(word)) {
    if (!takeWord(from, &word)) return false;
  }
  return count > 0;
}

}  // namespace henge::redis
