// The shape of a key: what it has in common with the others of its kind.
//
//   user:42                    user:
//   shop:product:42:en         shop:product:*:en
//   {cart:9f8e7d6c}:items      {cart:*}:items
//   user-42-profile            user-*-profile
//   GET /users/42/posts?p=2    GET /users/*/posts
//
// Separators, such as `:` and `/`, divide a key into parts. Joiners, such as `.` and `-`, divide a part into tokens,
// but also occur inside names and ids, so they count only where a part has an id or is the whole key.
//
// Parts and tokens that look like ids or secrets become `*`. The last one is the item's own name, and stays only if it
// is a word behind an id. A URL's query belongs to that name. This is a first pass, which keeps the number of shapes
// small for most keys. src/usage/groups.ts judges the remaining parts by how many values they have.
#pragma once

#include <cstddef>
#include <cstdint>
#include <cstring>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace henge {

// A shape, or the beginning of a key.
struct Label {
  static constexpr size_t BYTES_MAX = 79;

  uint8_t length;
  char bytes[BYTES_MAX];

  std::string_view view() const { return {bytes, length < BYTES_MAX ? length : BYTES_MAX}; }
  static Label of(std::string_view text) {
    Label label;
    label.length = static_cast<uint8_t>(text.copy(label.bytes, BYTES_MAX));
    return label;
  }
};

// src/usage/parts.ts has the same separators and joiners.
bool isSeparator(char byte);
bool isJoiner(char byte);
// The key of a Redis database above 0 gets a first part like `(db3):`.
Label shapeOf(std::string_view key);

// A shape, and the text of its first `*` behind a filter's pattern.
using ShapeAndId = std::pair<std::string, std::string>;

// The keys that somebody asks about, by their prefixes, in all Redis databases.
class KeyFilter {
 public:
  // `pattern` has the pieces between the stars of a prefix whose next id is wanted.
  explicit KeyFilter(std::vector<std::string> prefixes, std::vector<std::string> pattern = {})
      : prefixes_(std::move(prefixes)), pattern_(std::move(pattern)) {}

  bool wantsIds() const { return !pattern_.empty(); }
  bool isAll() const { return prefixes_.size() == 1 && prefixes_[0].empty(); }
  // The index of the key's first prefix; -1: it has none.
  int find(std::string_view key) const;
  // The key's shape, which begins with its prefix as it is. The id is empty unless the part behind the pattern has one.
  ShapeAndId shapeOf(std::string_view key, int prefix) const;
  // Whether every key with one of the prefixes has a shape with that prefix.
  bool isOfShapes() const;

 private:
  size_t endOfPattern(std::string_view key) const;

  const std::vector<std::string> prefixes_;
  const std::vector<std::string> pattern_;
};

}  // namespace henge
