// Finds the errors among a connection's results, each with the name of its command.
//
// It sees results as they become replies, so it does not matter where a command ran or how often it was tried. The
// result of EXEC does not name its commands, so the finder keeps the names of those that got the response QUEUED.
#pragma once

#include <functional>

#include "results.h"

namespace henge::redis {

class ErrorFinder {
 public:
  using Found = std::function<void(std::string_view command, std::string_view error)>;

  // Whether begin() must see this result. HOT: once for each planned command; three comparisons.
  bool wants(std::string_view result) const {
    return static_cast<Part::Kind>(result.front()) == Part::Kind::ERROR || !names_.empty() || isQueued(result);
  }
  // `words` begin with the command's name (words.h). They are empty for a client that has not signed in.
  void begin(std::string_view words, std::string_view result, const Found& found);
  // Whether the result is that of a transaction, whose parts take() must see from the first to the last.
  bool wantsParts() const { return isInExec_; }
  // Looks at the parts in the first `bytes` of the rest of the result.
  void take(std::string_view parts, size_t bytes, const Found& found);
  size_t bytes() const { return names_.size(); }

 private:
  static bool isQueued(std::string_view result) {
    return static_cast<Part::Kind>(result.front()) == Part::Kind::STATUS &&
           result.substr(1 + sizeof(uint32_t)) == "QUEUED";
  }
  void forget();

  std::string names_;  // words
  size_t takenBytes_ = 0;
  int64_t partsLeft_ = 0;  // before the result of the next command; -1: the array's own part comes first
  bool isInExec_ = false;
};

}  // namespace henge::redis
