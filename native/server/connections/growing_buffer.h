// Bytes that wait. They grow only as bytes arrive, whatever length a header announces, and free large memory when they
// are empty.
#pragma once

#include <algorithm>
#include <string>
#include <string_view>

namespace henge {

class GrowingBuffer {
 public:
  // `keptBytesMax`: memory that they may keep while they are empty.
  explicit GrowingBuffer(size_t keptBytesMax) : keptBytesMax_(keptBytesMax) {}

  bool isEmpty() const { return begin_ == bytes_.size(); }
  size_t size() const { return bytes_.size() - begin_; }
  // With those that were consumed and are still in memory.
  size_t heldBytes() const { return std::max(bytes_.size(), touchedBytes_); }
  std::string_view view() const { return std::string_view(bytes_).substr(begin_); }
  // To be appended to.
  std::string* bytes() { return &bytes_; }
  void append(std::string_view bytes);
  // Somebody may have taken the memory of bytes() meanwhile.
  void consume(size_t count);
  void clear();
  // Frees the memory too, if it is more than this.
  void clear(size_t keptBytesMax);

 private:
  size_t keptBytesMax_;
  std::string bytes_;
  size_t begin_ = 0;
  size_t touchedBytes_ = 0;  // the size that the string had before its bytes were moved to the front
};

}  // namespace henge
