#include "growing_buffer.h"

#include "../../commands/buffers.h"

namespace henge {

void GrowingBuffer::append(std::string_view bytes) {
  makeRoom(&bytes_, bytes.size());
  bytes_.append(bytes);
}

void GrowingBuffer::consume(size_t count) {
  begin_ += count;
  if (begin_ >= bytes_.size()) return clear();
  if (begin_ < bytes_.size() / 2) return;
  // A few bytes behind a large request must not keep its memory.
  if (bytes_.capacity() > std::max(keptBytesMax_, 4 * size())) {
    std::string(view()).swap(bytes_);
    touchedBytes_ = 0;
  } else {
    touchedBytes_ = heldBytes();
    bytes_.erase(0, begin_);
  }
  begin_ = 0;
}

void GrowingBuffer::clear() { clear(keptBytesMax_); }

void GrowingBuffer::clear(size_t keptBytesMax) {
  begin_ = touchedBytes_ = 0;
  if (bytes_.capacity() > keptBytesMax) std::string().swap(bytes_);
  else bytes_.clear();
}

}  // namespace henge
