#include "results.h"

#include "../../store/bytes.h"
#include "../buffers.h"
#include "words.h"

namespace henge::redis {

using Kind = Part::Kind;

std::string Error::arity(std::string_view command) {
  return "ERR wrong number of arguments for '" + std::string(command) + "' command";
}

void Results::add(const Part& part) {
  if (budget_ != nullptr) {
    budget_->spendWords(1);
    budget_->spendBytes(part.bytes.size());
  }
  makeRoom(to_, NUMBER_PART_BYTES);
  to_->push_back(static_cast<char>(part.kind));
  if (part.hasBytes()) return appendWord(to_, part.bytes);
  if (part.kind < Kind::INTEGER) return;
  char number[sizeof part.number];
  store(number, part.number);
  to_->append(number, sizeof number);
}

void Results::real(double number) { add({Kind::DOUBLE, 0, textOfDouble(number)}); }

std::string errorOf(std::string_view text) {
  std::string result;
  Results(&result).error(text);
  return result;
}

bool takePart(std::string_view* from, Part* part) {
  if (from->empty() || static_cast<uint8_t>(from->front()) > static_cast<uint8_t>(Kind::MESSAGES)) return false;
  *part = {static_cast<Kind>(from->front()), 0, {}};
  from->remove_prefix(1);
  if (part->hasBytes()) return takeWord(from, &part->bytes);
  if (part->kind < Kind::INTEGER) return true;
  if (from->size() < sizeof part->number) return false;
  part->number = load<int64_t>(from->data());
  from->remove_prefix(sizeof part->number);
  return !part->isAggregate() || static_cast<uint64_t>(part->number) <= from->size();
}

Part firstOf(std::string_view result) {
  Part part;
  return takePart(&result, &part) ? part : Part{Kind::ERROR, 0, Error::BAD_RESPONSE};
}

std::string_view takeResult(std::string_view* from) {
  const std::string_view all = *from;
  Part part;
  for (int64_t left = 1; left > 0; left--) {
    if (!takePart(from, &part)) return {};
    if (part.isAggregate()) left += part.kind == Kind::MAP ? 2 * part.number : part.number;
  }
  return all.substr(0, all.size() - from->size());
}

}  // namespace henge::redis
