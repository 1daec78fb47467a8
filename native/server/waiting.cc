#include "waiting.h"

namespace henge {

void Waiting::consume(size_t count) {
  begin_ += count;
  if (isEmpty()) return clear();
  if (begin_ < bytes_.size() / 2) return;
  bytes_.erase(0, begin_);
  begin_ = 0;
}

void Waiting::clear() {
  begin_ = 0;
  if (bytes_.capacity() > keptBytesMax_) std::string().swap(bytes_);
  else bytes_.clear();
}

}  // namespace henge
