// A command that the parser gives in parts. Its words are copied as they arrive, into the form in which tasks and jobs
// keep them (commands/redis/words.h). So no quantum has to read or copy a million words.
#pragma once

#include "../../commands/redis/words.h"

namespace henge::resp {

class LargeCommand {
 public:
  bool isEmpty() const { return words_.empty(); }
  size_t bytes() const { return packed_.size() + words_.capacity() * sizeof(std::string_view); }
  // `wordsLeft` are still to come after this part.
  void add(const redis::Words& part, size_t wordsLeft);

  const redis::Words& words() const { return words_; }
  // The words point into this. They stay valid if it is moved.
  std::string* packed() { return &packed_; }

 private:
  std::string packed_;
  redis::Words words_;
};

}  // namespace henge::resp
