// Bytes that wait. They grow only as bytes arrive, whatever length a header announces, and free large memory when they
// are empty.
#pragma once

#include <string>
#include <string_view>

namespace henge {

class Waiting {
 public:
  // `keptBytesMax`: memory that they may keep while they are empty.
  explicit Waiting(size_t keptBytesMax) : keptBytesMax_(keptBytesMax) {}

  bool isEmpty() const { return begin_ == bytes_.size(); }
  size_t size() const { return bytes_.size() - begin_; }
  // With those that were consumed and are still in memory.
  size_t heldBytes() const { return bytes_.size(); }
  std::string_view view() const { return std::string_view(bytes_).substr(begin_); }
  // To be appended to.
  std::string* bytes() { return &bytes_; }
  void append(std::string_view bytes);
  // Somebody may have taken the memory of bytes() meanwhile.
  void consume(size_t count);
  void clear();

 private:
  size_t keptBytesMax_;
  std::string bytes_;
  size_t begin_ = 0;
};

}  // namespace henge
