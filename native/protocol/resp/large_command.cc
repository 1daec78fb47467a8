#include "large_command.h"

namespace henge::resp {

void LargeCommand::add(const redis::Words& part, size_t wordsLeft) {
  if (isEmpty()) redis::appendCount(&packed_, part.size() + wordsLeft);
  const size_t capacity = packed_.capacity();
  size_t from = packed_.size();
  for (const std::string_view word : part) redis::appendWord(&packed_, word);
  // The earlier words have moved. That happens only to the first few megabytes (commands/buffers.h).
  if (packed_.capacity() != capacity) {
    words_.clear();
    from = sizeof(uint32_t);
  }
  std::string_view rest = std::string_view(packed_).substr(from);
  for (std::string_view word; redis::takeWord(&rest, &word);) words_.push_back(word);
}

}  // namespace henge::resp
