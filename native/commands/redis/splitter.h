// Cuts a command on many keys into pieces: commands of the same name, each with stored keys of one slot, and with at
// most as many as one commit takes. A command may have a million keys, so this takes as many quanta as it needs.
#pragma once

#include <functional>
#include <map>

#include "../routes.h"
#include "table.h"

namespace henge::redis {

class Splitter {
 public:
  struct Piece {
    uint32_t number = 0;  // among those of the command
    uint16_t slot = 0;
    std::string command;       // as in words.h
    std::vector<size_t> keys;  // their hashes
  };
  using Take = std::function<void(Piece piece)>;

  // `words` is a checked command (words.h), and must outlive the splitter.
  Splitter(const Command& command, std::string_view words, int database, const Routes& routes);

  // Gives pieces to `take`, those of a slot in their order. False: the budget is spent, and there are more.
  bool goOn(Budget& budget, const Take& take);
  // The command must not be split, and has keys of several slots. It gave no piece.
  bool isRefused() const { return isRefused_; }
  const Command& command() const { return command_; }
  // The number of each key's piece, if the command has a result for each key.
  std::vector<uint32_t> takeOrder() { return std::move(order_); }
  size_t bytes() const { return openBytes_ + open_.size() * sizeof(Piece) + order_.size() * sizeof(uint32_t); }

 private:
  void addKey(Budget& budget, const Take& take);
  void close(Piece piece, const Take& take);

  const Command& command_;
  std::string_view rest_;
  std::string_view name_;
  const int database_;
  const Routes& routes_;
  std::map<uint16_t, Piece> open_;  // by slot
  size_t openBytes_ = 0;
  uint32_t pieces_ = 0;
  std::vector<uint32_t> order_;
  bool isRefused_ = false;
};

}  // namespace henge::redis
