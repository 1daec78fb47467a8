// The queue of bytes that a connection's socket has not taken yet. Connections may share pieces: a topology for a
// thousand clients is in memory once.
#pragma once

#include <cassert>
#include <cstddef>
#include <deque>
#include <memory>
#include <string>
#include <string_view>

namespace henge {

using Piece = std::shared_ptr<const std::string>;

class SendQueue {
 public:
  bool isEmpty() const { return pieces_.empty(); }
  size_t bytes() const { return bytes_; }
  // With those of the first piece that were sent.
  size_t heldBytes() const { return bytes_ + begin_; }

  void append(Piece piece) {
    bytes_ += piece->size();
    pieces_.push_back(std::move(piece));
  }
  void putBack(Piece piece) {
    assert(begin_ == 0);
    bytes_ += piece->size();
    pieces_.push_front(std::move(piece));
  }
  // The rest of the first piece.
  std::string_view first() const { return std::string_view(*pieces_.front()).substr(begin_); }
  // Removes `count` bytes from the front, at most first().size().
  void consume(size_t count) {
    bytes_ -= count;
    begin_ += count;
    if (begin_ < pieces_.front()->size()) return;
    pieces_.pop_front();
    begin_ = 0;
  }

 private:
  std::deque<Piece> pieces_;
  size_t begin_ = 0;  // in the first piece
  size_t bytes_ = 0;
};

}  // namespace henge
