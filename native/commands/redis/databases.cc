#include "databases.h"

#include "words.h"

namespace henge::redis {

namespace {

constexpr std::string_view RESERVED{"\0henge:", 7};
constexpr std::string_view NOT_32_BITS = "ERR value is out of range, value must between -2147483648 and 2147483647";

}  // namespace

bool readDatabase(std::string_view word, int* database, Results results) {
  int64_t number = 0;
  const bool isInteger = readInteger(word, &number);
  const bool isValid = isInteger && number >= 0 && number < DATABASES;
  if (isValid) *database = static_cast<int>(number);
  else if (!isInteger) results.error(Error::NOT_INTEGER);
  else results.error(number < INT32_MIN || number > INT32_MAX ? NOT_32_BITS : Error::NO_DATABASE);
  return isValid;
}

std::string prefixOf(int database) {
  std::string prefix{'\xff', static_cast<char>('a' + database)};
  const uint16_t crc = crc16::of(prefix.data(), prefix.size());
  return prefix + static_cast<char>(crc >> 8) + static_cast<char>(crc & 0xff);
}

std::string_view storedKey(int database, std::string_view key, std::string* scratch) {
  if (database == 0 && !key.empty() && !hasDatabasePrefix(key)) return key;
  return scratch->assign(prefixOf(database)).append(key);
}

bool visibleKey(std::string_view stored, std::string_view* key) {
  const bool isPrefixed = hasDatabasePrefix(stored);
  *key = stored.substr(isPrefixed ? DATABASE_PREFIX_BYTES : 0);
  const bool isNeedless = isPrefixed && stored[1] == 'a' && !key->empty() && !hasDatabasePrefix(*key);
  return !isNeedless && key->find(RESERVED) == std::string_view::npos;
}

}  // namespace henge::redis
