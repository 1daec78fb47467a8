#include "scan_options.h"

namespace henge::redis {

std::optional<ScanOptions> readScanOptions(const Words& words, bool isOfHash, Results results) {
  ScanOptions options;
  std::string_view error;
  for (size_t i = isOfHash ? 3 : 2; i < words.size() && error.empty(); i++) {
    const bool hasNext = i + 1 < words.size();
    if (hasNext && isWord(words[i], "count")) {
      if (!readInteger(words[++i], &options.count)) error = Error::NOT_INTEGER;
      else if (options.count < 1) error = Error::SYNTAX;
    } else if (hasNext && isWord(words[i], "match")) {
      options.pattern = words[++i];
      if (options.pattern.size() > PATTERN_BYTES_MAX) error = Error::LONG_PATTERN;
    } else if (hasNext && !isOfHash && isWord(words[i], "type")) {
      options.type = words[++i].empty() ? "none" : lowercaseOf(shown(words[i]));
    } else if (isWord(words[i], "novalues")) {
      options.hasValues = false;
      if (!isOfHash) error = "ERR NOVALUES option can only be used in HSCAN";
    } else {
      error = Error::SYNTAX;
    }
  }
  if (error.empty()) return options;
  results.error(error);
  return std::nullopt;
}

}  // namespace henge::redis
