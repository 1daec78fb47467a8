#include "splitter.h"

#include "databases.h"

namespace henge::redis {

namespace {

size_t pieceBytes(const Splitter::Piece& piece) { return piece.command.size() + piece.keys.size() * sizeof(size_t); }

}  // namespace

Splitter::Splitter(const Command& command, std::string_view words, int database, const Routes& routes)
    : command_(command), rest_(words), database_(database), routes_(routes) {
  const size_t count = takeCount(&rest_);
  takeWord(&rest_, &name_);
  if (command.split == Split::LIST) order_.reserve(count);
}

bool Splitter::goOn(Budget& budget, const Take& take) {
  while (!rest_.empty()) {
    addKey(budget, take);
    isRefused_ = command_.split == Split::NONE && pieces_ > 1;
    if (isRefused_) return true;
    if (budget.isSpent()) return false;
  }
  while (!open_.empty()) {
    Piece piece = std::move(open_.extract(open_.begin()).mapped());
    budget.spendRequest(piece.command.size());
    budget.spendWords(piece.keys.size());
    close(std::move(piece), take);
    if (!open_.empty() && budget.isSpent()) return false;
  }
  return true;
}

void Splitter::addKey(Budget& budget, const Take& take) {
  std::string_view key;
  std::string_view value;
  std::string scratch;
  takeWord(&rest_, &key);
  key = storedKey(database_, key, &scratch);
  const uint16_t slot = routes_.slotOfKey(key);
  Piece& piece = open_[slot];
  if (piece.keys.size() == Commits::KEYS_MAX) close(std::exchange(piece, {}), take);
  const size_t bytesBefore = pieceBytes(piece);
  if (piece.keys.empty()) {
    piece.number = pieces_++;
    piece.slot = slot;
    appendCount(&piece.command, 0);
    appendWord(&piece.command, name_);
  }
  appendWord(&piece.command, key);
  if (command_.keys.step == 2 && takeWord(&rest_, &value)) appendWord(&piece.command, value);
  piece.keys.push_back(std::hash<std::string_view>()(key));
  if (command_.split == Split::LIST) order_.push_back(piece.number);
  openBytes_ += pieceBytes(piece) - bytesBefore;
  budget.spendKey(key.size());
  budget.spendBytes(value.size());
}

void Splitter::close(Piece piece, const Take& take) {
  openBytes_ -= pieceBytes(piece);
  store(piece.command.data(), static_cast<uint32_t>(1 + piece.keys.size() * command_.keys.step));
  take(std::move(piece));
}

}  // namespace henge::redis
