#include "key_shape.h"

#include <algorithm>
#include <array>
#include <cstdio>

#include "../databases.h"

namespace henge {

namespace {

constexpr size_t WORD_BYTES_MAX = 32;
// Such as v2, i18n or shard12.
constexpr size_t NUMBERED_BYTES_MAX = 12;
constexpr size_t DIGITS_MAX = 2;
// Such as getUserByEmail. Random letters change their case about every second time.
constexpr size_t HUMPS_MAX = 3;
// Random letters of one case: few words are longer, or have more consonants in a row.
constexpr size_t LETTERS_MAX = 20;
constexpr size_t CONSONANTS_MAX = 5;
constexpr size_t PARTS_MAX = 8;
// More words before an id, with dashes or spaces between them, are a title or a search.
constexpr size_t PHRASE_WORDS_MAX = 2;
// A shorter id with letters may be the beginning of a random token.
constexpr size_t ID_BYTES_MIN = 8;
constexpr size_t UUID_BYTES = 36;
// Later bytes are not looked at.
constexpr size_t KEY_BYTES_MAX = 256;

constexpr size_t NONE = std::string_view::npos;

// No word has a SIGN. An OPAQUE byte is of an e-mail address or of encoded text, whose joiners divide nothing.
enum Kind : uint8_t { DIGIT = 1, LOWER = 2, UPPER = 4, SEPARATOR = 8, JOINER = 16, SIGN = 32, OPAQUE = 64 };

constexpr std::array<uint8_t, 256> KINDS = [] {
  std::array<uint8_t, 256> kinds{};
  const auto mark = [&](std::string_view bytes, uint8_t kind) {
    for (const char byte : bytes) kinds[static_cast<uint8_t>(byte)] |= kind;
  };
  mark("0123456789", DIGIT);
  mark("abcdefghijklmnopqrstuvwxyz", LOWER);
  mark("ABCDEFGHIJKLMNOPQRSTUVWXYZ", UPPER);
  mark(":/{}|#?", SEPARATOR);
  mark("._- ,;=&([", JOINER);
  mark("@%", OPAQUE);
  mark("@*=%\x7f", SIGN);
  for (size_t byte = 0; byte < ' '; byte++) kinds[byte] = SIGN;
  return kinds;
}();

uint8_t kindOf(char byte) { return KINDS[static_cast<uint8_t>(byte)]; }
bool isDigit(char byte) { return kindOf(byte) == DIGIT; }
bool isLower(char byte) { return kindOf(byte) == LOWER; }
bool isUpper(char byte) { return kindOf(byte) == UPPER; }
// These two joiners are also letters of base64url.
bool isInTokens(char byte) { return byte == '-' || byte == '_'; }

uint8_t kindsOf(std::string_view text) {
  uint8_t kinds = 0;
  for (const char byte : text) kinds |= kindOf(byte);
  return kinds;
}

bool isConsonant(char letter) {
  constexpr uint32_t VOWELS = 1u << 0 | 1u << 4 | 1u << 8 | 1u << 14 | 1u << 20 | 1u << 24;  // a e i o u y
  return (VOWELS >> ((letter | 0x20) - 'a') & 1) == 0;
}

// `kinds` are those of its bytes.
bool isWord(std::string_view part, uint8_t kinds) {
  if (part.size() <= NUMBERED_BYTES_MAX && (kinds & (DIGIT | UPPER | SIGN)) == 0) return true;
  if ((kinds & SIGN) != 0 || ((kinds & DIGIT) != 0 && part.size() > NUMBERED_BYTES_MAX)) return false;
  if (part.size() > WORD_BYTES_MAX) return false;
  size_t digits = 0, humps = 0, letters = 0, consonants = 0;
  char before = 0;
  for (const char byte : part) {
    const bool isLetter = isLower(byte) || isUpper(byte);
    const bool isHump = isUpper(byte) && isLower(before);
    digits += isDigit(byte);
    humps += isHump;
    letters = isLetter ? (isHump ? 1 : letters + 1) : 0;
    consonants = isLetter && isConsonant(byte) ? (isHump ? 1 : consonants + 1) : 0;
    if (letters > LETTERS_MAX || (consonants > CONSONANTS_MAX && part.size() > NUMBERED_BYTES_MAX)) return false;
    before = byte;
  }
  if (digits == 0) return humps <= HUMPS_MAX;
  return digits <= DIGITS_MAX && humps <= 1 && !isDigit(part[0]);
}

struct Token {
  // The one that the text begins with.
  explicit Token(std::string_view rest) {
    size_t length = 0;
    for (; length < rest.size() && !isJoiner(rest[length]); length++) kinds |= kindOf(rest[length]);
    text = rest.substr(0, length);
  }

  bool isWord() const { return henge::isWord(text, kinds); }
  // A word that a random token rarely begins with: `cart`, `Cart` or `cartItems`.
  bool isPlainWord() const {
    if (text.size() < 3 || (kinds & ~(LOWER | UPPER)) != 0) return false;
    size_t lowers = 0;
    for (size_t at = 0; (kinds & UPPER) != 0 && at <= text.size(); at++) {
      const bool endsRun = at == text.size() || isUpper(text[at]);
      if (endsRun && at > 0 && lowers < 3) return false;
      lowers = endsRun ? 0 : lowers + 1;
    }
    return isWord();
  }
  // Such as `by` or `v2`.
  bool isShortWord() const { return text.size() == 2 && (kinds == LOWER || (text[0] == 'v' && isDigit(text[1]))); }

  std::string_view text;
  uint8_t kinds = 0;
};

bool beginsWithUuid(std::string_view text) {
  return text.size() >= UUID_BYTES && text[8] == '-' && text[13] == '-' && text[18] == '-' && text[23] == '-' &&
         (kindsOf(text.substr(0, 8)) & JOINER) == 0 && (text.size() == UUID_BYTES || isJoiner(text[UUID_BYTES]));
}

// The `:`, `/` or `?` that the text begins with as a URL encodes it, or 0.
char encodedSeparator(std::string_view text) {
  if (text.size() < 3) return 0;
  const int last = text[2] | 0x20;
  if (text[1] == '2') return last == 'f' ? '/' : 0;
  return text[1] != '3' ? '\0' : last == 'a' ? ':' : last == 'f' ? '?' : '\0';
}

// Appends the shape of one key to a label. HOT for sampled reads: no allocation, and a few passes over each part.
class Shaper {
 public:
  // `known` precedes the key, and is not judged. The first id of the part at `idFrom` is remembered.
  Shaper(Label* label, std::string_view key, std::string_view known = {}, size_t idFrom = NONE)
      : label_(label), key_(key.substr(0, KEY_BYTES_MAX)), isWhole_(key.size() <= KEY_BYTES_MAX), idFrom_(idFrom) {
    if (!known.empty() && isJoiner(known.back())) joiner_ = known.back();
    else hasWord_ = (kindsOf(known) & (LOWER | UPPER)) != 0;
  }

  // Returns the id, if the shape has a `*` for it.
  std::string_view run() {
    size_t from = 0, parts = 0;
    uint8_t kinds = 0;
    for (size_t at = 0; at < key_.size(); at++) {
      const uint8_t kind = kindOf(key_[at]);
      const char separator = kind == SEPARATOR ? key_[at] : key_[at] == '%' ? encodedSeparator(key_.substr(at)) : '\0';
      if (separator == 0) {
        kinds |= kind;
        continue;
      }
      const std::string_view part = key_.substr(from, at - from);
      const std::string_view ending = key_.substr(at, kind == SEPARATOR ? 1 : 3);
      if (separator == '?' && (hasId_ || !isWord(part, kinds))) {
        addLast(part, kinds, true);
        return id();
      }
      if (!part.empty() && ++parts > PARTS_MAX) return id();
      if (!addInner(part, kinds, ending) || separator == '?') return id();
      if (!part.empty() && at > idFrom_) idFrom_ = NONE;
      at += ending.size() - 1;
      from = at + 1;
      kinds = 0;
      joiner_ = 0;
    }
    addLast(key_.substr(from), kinds, isWhole_);
    return id();
  }

 private:
  // The lengths are those of the label.
  struct Tokens {
    bool hasId = false;
    bool hasWord = false;
    bool isPhrase = false;
    bool endsWithName = false;
    uint8_t lengthBeforeLast = 0;
  };

  std::string_view id() const { return idAt_ < label_->length ? id_ : std::string_view(); }

  bool append(std::string_view text) {
    isFull_ = isFull_ || label_->length + text.size() > Label::BYTES_MAX;
    if (isFull_) return false;
    memcpy(label_->bytes + label_->length, text.data(), text.size());
    label_->length = static_cast<uint8_t>(label_->length + text.size());
    return true;
  }

  void append(char byte) {
    isFull_ = isFull_ || label_->length == Label::BYTES_MAX;
    if (!isFull_) label_->bytes[label_->length++] = byte;
  }

  void appendId(std::string_view text) {
    if (idAt_ >= label_->length && static_cast<size_t>(text.data() - key_.data()) >= idFrom_) {
      id_ = text;
      idAt_ = label_->length;
    }
    append('*');
  }

  void cutAt(uint8_t length) {
    label_->length = length;
    isFull_ = false;
    if (idAt_ >= length) idAt_ = NONE;
  }

  bool addInner(std::string_view part, uint8_t kinds, std::string_view ending) {
    const uint8_t start = label_->length;
    const bool mayHaveId = (kinds & (DIGIT | SIGN)) != 0;
    const bool hasJoiner = (kinds & (JOINER | OPAQUE)) == JOINER;
    const bool isSplit = joiner_ != 0 || (hasJoiner && (mayHaveId || !isWord(part, kinds)));
    const Tokens tokens = isSplit ? addTokens(part, kinds) : Tokens();
    if (joiner_ != 0 || (tokens.hasWord && (tokens.hasId ? !tokens.isPhrase : !hasWord_))) {
      hasId_ = hasId_ || tokens.hasId;
      hasWord_ = true;
    } else {
      cutAt(start);
      addWhole(part, kinds);
    }
    if (append(ending)) return true;
    cutAt(start);
    return false;
  }

  void addWhole(std::string_view part, uint8_t kinds) {
    const bool isId = !isWord(part, kinds);
    if (isId) appendId(part);
    else append(part);
    hasId_ = hasId_ || isId;
    hasWord_ = hasWord_ || (!isId && !part.empty());
  }

  void addLast(std::string_view part, uint8_t kinds, bool isWhole) {
    const uint8_t start = label_->length;
    const bool mayHaveId = (kinds & (DIGIT | SIGN)) != 0;
    if (hasId_ && isWhole && !mayHaveId && isWord(part, kinds)) return void(append(part));
    if ((kinds & JOINER) == 0 || (hasWord_ && (!mayHaveId || (kinds & OPAQUE) != 0))) return;
    const Tokens tokens = addTokens(part, kinds);
    if (hasWord_ && (!tokens.hasId || tokens.isPhrase)) cutAt(start);
    else if (isFull_ || !isWhole || !tokens.hasId || !tokens.endsWithName) cutAt(tokens.lengthBeforeLast);
  }

  Tokens addTokens(std::string_view part, uint8_t kinds) {
    Tokens tokens;
    const size_t opaqueEnd = (kinds & OPAQUE) == 0 ? 0 : part.find_last_of("@%") + 1;
    char before = joiner_;
    size_t words = 0;
    bool isBehindId = false;
    for (size_t from = 0; from <= part.size() && !isFull_;) {
      tokens.lengthBeforeLast = label_->length;
      const std::string_view rest = part.substr(from);
      const Token token(rest);
      const bool isOpaque = from < opaqueEnd;
      const bool looksLikeName =
          before == 0 && !hasWord_ ? token.isWord() : !isOpaque && isNameAt(rest, token, before, isBehindId);
      const bool isAtBoundary = rest.empty() || before == 0 || rest[0] == before || !isInTokens(rest[0]);
      const bool isName = token.text.empty() ? isAtBoundary : looksLikeName && before != '=' && !beginsWithUuid(rest);
      size_t length = token.text.size();
      if (isName) {
        append(token.text);
        words += length > 0;
      } else {
        length = isOpaque ? lengthOfAddress(rest, before) : lengthOfId(rest, before);
        appendId(rest.substr(0, length));
        if (!tokens.hasId) tokens.isPhrase = hasWord_ && words > PHRASE_WORDS_MAX && (before == '-' || before == ' ');
      }
      isBehindId = !isName;
      tokens.hasId = tokens.hasId || !isName;
      tokens.endsWithName = isName && (token.kinds & DIGIT) == 0;
      if (length < rest.size()) {
        before = rest[length];
        append(before);
      }
      from += length + 1;
    }
    tokens.hasWord = words > 0;
    return tokens;
  }

  // Whether the token that `rest` begins with is a word, and no piece of an id.
  static bool isNameAt(std::string_view rest, const Token& token, char before, bool isBehindId) {
    const char after = token.text.size() < rest.size() ? rest[token.text.size()] : before;
    if (!isInTokens(before) && !isInTokens(after) && after != '=') return token.isWord();
    if (token.isPlainWord()) return true;
    return token.isShortWord() && !isBehindId && (after == before || !isInTokens(after));
  }

  // An e-mail address is taken to end with the second name of its domain, if dots also divide the key.
  static size_t lengthOfAddress(std::string_view rest, char before) {
    const size_t dot = rest.find('.', rest.find('@'));
    if (dot == NONE || rest.find('%') != NONE) return rest.size();
    return std::min(rest.find(before == 0 ? '_' : before, dot + 1), rest.size());
  }

  // An id may have joiners in it. It ends at the joiner that it began behind, or before a word. With letters of
  // both cases it is taken for base64url.
  static size_t lengthOfId(std::string_view rest, char before) {
    if (beginsWithUuid(rest)) return UUID_BYTES;
    if (before == '=') return std::min(rest.find_first_of(" ,;&"), rest.size());
    uint8_t kinds = 0;
    for (size_t at = 0; at < rest.size(); at++) {
      kinds |= kindOf(rest[at]);
      if (!isJoiner(rest[at])) continue;
      if (isInTokens(rest[at])) {
        const bool isShort = at < ID_BYTES_MIN && (at == 0 || (kinds & (LOWER | UPPER)) != 0);
        const uint8_t cases = (isShort ? kindsOf(rest) : kinds) & (LOWER | UPPER);
        if (cases == (LOWER | UPPER)) continue;
      }
      if (rest[at] == before || Token(rest.substr(at + 1)).isPlainWord()) return at;
    }
    return rest.size();
  }

  Label* const label_;
  const std::string_view key_;
  const bool isWhole_;
  size_t idFrom_;
  size_t idAt_ = NONE;  // of its `*` in the label
  std::string_view id_;
  char joiner_ = 0;  // the one that the known beginning ends with, during the first part
  bool hasId_ = false;
  bool hasWord_ = false;
  bool isFull_ = false;
};

Label labelOfDatabase(std::string_view key) {
  Label label;
  label.length = 0;
  if (const int database = databaseOf(key); database > 0)
    label.length = static_cast<uint8_t>(snprintf(label.bytes, sizeof label.bytes, "(db%d):", database));
  return label;
}

std::string_view withoutDatabase(std::string_view key) {
  return hasDatabasePrefix(key) ? key.substr(DATABASE_PREFIX_BYTES) : key;
}

}  // namespace

bool isSeparator(char byte) { return kindOf(byte) == SEPARATOR; }
bool isJoiner(char byte) { return (kindOf(byte) & JOINER) != 0; }

Label shapeOf(std::string_view key) {
  Label label = labelOfDatabase(key);
  Shaper(&label, withoutDatabase(key)).run();
  return label;
}

int KeyFilter::find(std::string_view key) const {
  key = withoutDatabase(key);
  for (size_t i = 0; i < prefixes_.size(); i++) {
    if (key.substr(0, prefixes_[i].size()) == prefixes_[i]) return static_cast<int>(i);
  }
  return -1;
}

ShapeAndId KeyFilter::shapeOf(std::string_view key, int prefix) const {
  const std::string& known = prefixes_[static_cast<size_t>(prefix)];
  Label label = labelOfDatabase(known.empty() ? key : "");
  key = withoutDatabase(key);
  const size_t end = endOfPattern(key);
  // A user's rights may reach less far than the pattern. Its next part is known then.
  const size_t idFrom = end == NONE || end < known.size() ? NONE : end - known.size();
  const std::string_view id = Shaper(&label, key.substr(known.size()), known, idFrom).run();
  return {std::string(known).append(label.view()), std::string(id)};
}

// NONE: the key does not fit. A star stands for bytes of one part.
size_t KeyFilter::endOfPattern(std::string_view key) const {
  if (pattern_.empty() || key.substr(0, pattern_[0].size()) != pattern_[0]) return NONE;
  size_t end = pattern_[0].size();
  for (size_t i = 1; i < pattern_.size(); i++) {
    const size_t at = key.find(pattern_[i], end);
    if (at == NONE || (kindsOf(key.substr(end, at - end)) & SEPARATOR) != 0) return NONE;
    end = at + pattern_[i].size();
  }
  return end;
}

bool KeyFilter::isOfShapes() const {
  return std::all_of(prefixes_.begin(), prefixes_.end(), [](const std::string& prefix) {
    return prefix.empty() || (prefix.find('*') == NONE && !isJoiner(prefix.back()) &&
                              henge::shapeOf(prefix).view() == prefix);
  });
}

}  // namespace henge
