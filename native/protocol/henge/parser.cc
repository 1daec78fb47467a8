#include "parser.h"

#include <cstdarg>
#include <cstdio>

#include "../../store/bytes.h"
#include "../../store/replication.h"

namespace henge {

namespace {

using protocol::KeyOpcode;
using protocol::Opcode;
using protocol::Presence;
using protocol::Traits;
using Kind = Request::Kind;
namespace Flag = protocol::RequestFlag;

constexpr size_t LENGTH_MIN = protocol::REQUEST_HEADER_BYTES - LENGTH_BYTES;

// The fields of a request's header, unchecked.
struct FrameHeader {
  explicit FrameHeader(const char* at)
      : length(load<uint32_t>(at)), opcode(load<uint8_t>(at + 4)), flags(load<uint8_t>(at + 5)),
        deadlineMs(load<uint16_t>(at + 6)), id(load<uint32_t>(at + 8)), keyBytes(load<uint16_t>(at + 12)),
        extrasBytes(load<uint8_t>(at + 14)), encoding(load<uint8_t>(at + 15)) {
    const auto plain = static_cast<uint8_t>(opcode & ~protocol::FOLLOWS);
    if (plain == opcode || protocol::TRAITS[plain].change != protocol::Change::KEY) return;
    opcode = plain;
    followsBytes = protocol::FOLLOWS_BYTES;
  }

  size_t frameBytes() const { return LENGTH_BYTES + length; }
  size_t valueAt() const { return protocol::REQUEST_HEADER_BYTES + size_t{extrasBytes} + keyBytes; }
  size_t partsBytes() const { return valueAt() + followsBytes; }

  uint32_t length;
  uint8_t opcode;
  uint8_t flags;
  uint16_t deadlineMs;
  uint32_t id;
  uint16_t keyBytes;
  uint8_t extrasBytes;
  uint8_t encoding;
  uint8_t followsBytes = 0;
};

// Writes a sentence. Returns false, so that a check can end with it.
__attribute__((format(printf, 2, 3))) bool refuse(Sentence* sentence, const char* format, ...) {
  va_list values;
  va_start(values, format);
  vsnprintf(sentence->text, sizeof sentence->text, format, values);
  va_end(values);
  return false;
}

// Whether this header may come now. This and the next functions write a sentence if they return false.
bool isInTurn(const FrameHeader& header, const Gate& gate, Sentence* sentence) {
  const bool isHello = header.opcode == static_cast<uint8_t>(Opcode::HELLO);
  const bool isProof = header.opcode == static_cast<uint8_t>(Opcode::AUTHENTICATE);
  if (header.id == 0) return refuse(sentence, "Request id 0 belongs to the server; count from 1");
  switch (gate.expects) {
    case Gate::Expects::HELLO:
      return isHello || refuse(sentence, "A connection begins with HELLO, not with opcode 0x%02x", header.opcode);
    case Gate::Expects::PROOF:
      return isProof ||
             refuse(sentence, "A node's HELLO is followed by AUTHENTICATE, not by opcode 0x%02x", header.opcode);
    case Gate::Expects::REQUESTS:
      break;
  }
  if (isHello) return refuse(sentence, "HELLO was sent before");
  return !isProof || refuse(sentence, "AUTHENTICATE must follow HELLO directly");
}

// Whether there is such an opcode, and the header's lengths are valid for it.
bool fits(const FrameHeader& header, const Traits& shape, Sentence* sentence) {
  if (shape.kind == Kind::BROKEN) {
    return refuse(sentence, "Opcode 0x%02x is not in version %u of the protocol", header.opcode,
                  protocol::PROTOCOL_VERSION);
  }
  bool hasVersion = (header.flags & shape.flags & Flag::IF_VERSION) != 0;
  // Whether a REPLICATE has a version depends on its kind, which is in the extras (item_record.h).
  if (shape.kind == Kind::REPLICATE) hasVersion = header.extrasBytes > shape.extrasBytes;
  const size_t extrasBytes = shape.extrasBytes + (hasVersion ? protocol::VERSION_BYTES : 0);
  const bool hasFirstTry =
      shape.change == protocol::Change::KEY && header.extrasBytes == extrasBytes + protocol::FIRST_TRY_BYTES;
  if (header.extrasBytes != extrasBytes && !hasFirstTry) {
    return refuse(sentence, "Opcode 0x%02x with flags 0x%02x has %zu bytes of extras, not %u", header.opcode,
                  header.flags, extrasBytes, header.extrasBytes);
  }
  if (header.frameBytes() < header.partsBytes()) {
    return refuse(sentence, "Extras and key need %zu bytes, but the frame has %zu", header.partsBytes(),
                  header.frameBytes());
  }
  if (shape.key == Presence::ALWAYS && header.keyBytes == 0) {
    return refuse(sentence, "Opcode 0x%02x needs a key of 1 to %u bytes", header.opcode,
                  protocol::Limit::KEY_BYTES_MAX);
  }
  if (shape.key == Presence::NEVER && header.keyBytes != 0) {
    return refuse(sentence, "Opcode 0x%02x takes no key, but %u bytes of one were sent", header.opcode,
                  header.keyBytes);
  }
  const size_t valueBytes = header.frameBytes() - header.partsBytes();
  return shape.value != Presence::NEVER || valueBytes == 0 ||
         refuse(sentence, "Opcode 0x%02x takes no value, but %zu bytes of one were sent", header.opcode, valueBytes);
}

bool fitsHello(const FrameHeader& header, Sentence* sentence) {
  constexpr uint32_t NAME_BYTES_MAX = protocol::Limit::HELLO_NAME_BYTES_MAX;
  constexpr uint32_t AUTH_BYTES_MAX = protocol::Limit::HELLO_AUTH_BYTES_MAX;
  const size_t authBytes = header.frameBytes() - header.partsBytes();
  return (header.keyBytes <= NAME_BYTES_MAX && authBytes <= AUTH_BYTES_MAX) ||
         refuse(sentence,
                "HELLO carries a name of at most %u and an authentication of at most %u bytes, not %u and %zu",
                NAME_BYTES_MAX, AUTH_BYTES_MAX, header.keyBytes, authBytes);
}

// What the client wants to know of the item that its request meets (docs/internals/protocol.md, "Wrappers").
Detail detailOf(const char* extras, const Operation& operation) {
  const auto has = [&](uint8_t flags) { return (operation.flags & flags) == flags; };
  const auto wrapperIf = [](bool isWanted) { return isWanted ? Detail::WRAPPER : Detail::NONE; };
  switch (static_cast<KeyOpcode>(operation.opcode)) {
    case KeyOpcode::GET:
      return wrapperIf(has(Flag::NO_VALUE | Flag::WANT_WRAPPER) && !has(Flag::LEASE));
    case KeyOpcode::SET:
      if (has(Flag::IF_ABSENT)) return Detail::ENCODING;
      if (has(Flag::IF_VERSION)) return wrapperIf(extras[protocol::IF_UNWRAPPED_AT] == 1);
      return wrapperIf(has(Flag::KEEP_TTL | Flag::WANT_META));
    case KeyOpcode::DELETE:
      return has(Flag::TAKE) ? Detail::VALUE : wrapperIf(has(Flag::WANT_WRAPPER));
    case KeyOpcode::TOUCH:
      return wrapperIf(has(Flag::WANT_WRAPPER));
    case KeyOpcode::LOCK:
    case KeyOpcode::UNLOCK:
      return Detail::NONE;
    case KeyOpcode::INCREMENT:
    case KeyOpcode::APPEND:
      break;
  }
  return Detail::ENCODING;
}

// Reads an operation's extras.
bool readExtras(const char* extras, Operation* operation, Sentence* sentence) {
  switch (static_cast<KeyOpcode>(operation->opcode)) {
    case KeyOpcode::SET:
    case KeyOpcode::TOUCH:
    case KeyOpcode::APPEND:
    case KeyOpcode::LOCK:
      operation->ttlMs = load<uint64_t>(extras);
      break;
    case KeyOpcode::INCREMENT:
      operation->delta = load<int64_t>(extras);
      operation->initial = load<int64_t>(extras + 8);
      operation->ttlMs = load<uint64_t>(extras + 16);
      break;
    case KeyOpcode::GET:
    case KeyOpcode::DELETE:
    case KeyOpcode::UNLOCK:
      break;
  }
  // A report has no level and takes no lease. Its flags select the cause of its miss.
  if (isReport(*operation)) {
    const bool mayBeUnusable = purposeOf(*operation) == protocol::Purpose::WAS_STALE;
    operation->flags &= static_cast<uint8_t>(Flag::WANT_META | (mayBeUnusable ? Flag::UNUSABLE : 0));
    // A report of further callers looks at the copy that served their read, which may be a replica.
    if ((operation->encoding & protocol::Purpose::SHARED) == protocol::Purpose::SHARED)
      operation->flags |= ReadLevel::NEAREST;
  }
  operation->detail = detailOf(extras, *operation);
  if ((operation->flags & Flag::IF_VERSION) != 0) {
    const char* version = extras + traitsOf(operation->opcode).extrasBytes;
    operation->ifVersion = loadVersion(version);
    const bool maySupersede = operation->opcode == Opcode::SET || operation->opcode == Opcode::DELETE;
    operation->hasMoment = maySupersede && version[protocol::VERSION_USE_AT] == protocol::VERSION_IS_MOMENT;
    if ((operation->flags & Flag::IF_ABSENT) != 0)
      return refuse(sentence, "IF_ABSENT and IF_VERSION exclude each other");
  }
  // The bit is NO_VALUE to a read, and IF_PROTECTED to a TOUCH.
  const bool mayProtect = isWrite(operation->opcode) && operation->opcode != Opcode::TOUCH;
  const bool isProtected = mayProtect && (operation->flags & Flag::PROTECT) != 0;
  if (isProtected && operation->ttlMs == 0) return refuse(sentence, "PROTECT needs a time to live");
  const bool isDegraded = (operation->flags & Flag::LEVEL_MASK) == Flag::LEVEL_MASK;
  if (isDegraded && isWrite(operation->opcode)) return refuse(sentence, "Level 3 is for GET only");
  return operation->ttlMs <= protocol::Limit::TTL_MS_MAX ||
         refuse(sentence, "A time to live of %llu ms is more than 100 years",
                static_cast<unsigned long long>(operation->ttlMs));
}

bool readFirstTry(std::string_view extras, Operation* operation, Sentence* sentence) {
  const bool hasVersion = (operation->flags & Flag::IF_VERSION) != 0;
  extras.remove_prefix(traitsOf(operation->opcode).extrasBytes + (hasVersion ? protocol::VERSION_BYTES : 0));
  if (extras.empty()) return true;
  const auto earliestMs = load<uint64_t>(extras.data());
  operation->firstTry = {earliestMs, earliestMs + load<uint32_t>(&extras[8]), load<uint32_t>(&extras[12]),
                         extras[16] != 0};
  const bool isPlainDelete = operation->opcode == Opcode::DELETE && !isConditional(*operation);
  if (operation->firstTry.isLate && !isPlainDelete) return refuse(sentence, "Only a plain DELETE may be late");
  return earliestMs != 0 || refuse(sentence, "The time of a first try is never 0");
}

bool readWalk(const char* extras, Opcode opcode, Request* request, Sentence* sentence) {
  request->cursor = load<uint64_t>(extras);
  switch (static_cast<protocol::WalkOpcode>(opcode)) {
    case protocol::WalkOpcode::CLEAR:
      request->horizon = load<uint64_t>(extras + 8);
      return true;
    case protocol::WalkOpcode::SCAN:
      request->keysWanted = load<uint16_t>(extras + 8);
  }
  constexpr uint32_t KEYS_MAX = protocol::Limit::SCAN_KEYS_MAX;
  return (request->keysWanted >= 1 && request->keysWanted <= KEYS_MAX) ||
         refuse(sentence, "A step of SCAN is for 1 to %u keys, not %u", KEYS_MAX, request->keysWanted);
}

bool breakOff(std::string_view bytes, Request* request) {
  request->kind = Kind::BROKEN;
  request->frameBytes = bytes.size();
  return true;
}

}  // namespace

bool parse(std::string_view bytes, const Gate& gate, Request* request, Operation* operation, Sentence* sentence) {
  request->id = 0;
  if (bytes.size() < LENGTH_BYTES) return false;
  const uint32_t length = load<uint32_t>(bytes.data());
  const size_t lengthMax = gate.frameBytesMax - LENGTH_BYTES;
  if (length < LENGTH_MIN || length > lengthMax) {
    refuse(sentence, "A frame's length is %zu to %zu here, not %u", LENGTH_MIN, lengthMax, length);
    return breakOff(bytes, request);
  }

  if (bytes.size() < protocol::REQUEST_HEADER_BYTES) return false;
  const FrameHeader header(bytes.data());
  const Traits& shape = protocol::TRAITS[header.opcode];
  const bool isEntitled = shape.kind == Kind::TASKS ? gate.isForwarder : gate.isPeer;
  const bool isForNodes = header.opcode >= protocol::FIRST_PEER_OPCODE && !isEntitled;
  request->id = header.id;
  if (!isInTurn(header, gate, sentence)) return breakOff(bytes, request);
  if (!isForNodes && !fits(header, shape, sentence)) return breakOff(bytes, request);
  if (gate.expects != Gate::Expects::REQUESTS && !fitsHello(header, sentence)) return breakOff(bytes, request);

  if (bytes.size() < header.frameBytes()) return false;
  request->frameBytes = header.frameBytes();
  request->deadlineMs = header.deadlineMs;
  request->isFollower = header.followsBytes != 0;
  const char* const trailer = bytes.data() + header.frameBytes() - header.followsBytes;
  operation->validWrapper = request->isFollower ? load<uint32_t>(trailer) : 0;
  request->follows = request->isFollower ? load<uint32_t>(trailer + sizeof(uint32_t)) : 0;
  request->kind = isForNodes ? Kind::REFUSED : shape.kind;
  if (isForNodes) {
    refuse(sentence, "Opcode 0x%02x is for the nodes of the cluster only", header.opcode);
    return true;
  }

  const char* extras = bytes.data() + protocol::REQUEST_HEADER_BYTES;
  request->extras = {extras, header.extrasBytes};
  operation->opcode = static_cast<Opcode>(header.opcode);
  operation->flags = header.flags & shape.flags;
  operation->hasMoment = operation->opcode == Opcode::GET && (header.flags & Flag::WANT_MOMENT) != 0;
  operation->encoding = header.encoding;
  operation->ttlMs = 0;
  operation->firstTry.earliestMs = 0;
  operation->sendersEpoch = gate.epoch;
  operation->key = {extras + header.extrasBytes, header.keyBytes};
  operation->value = bytes.substr(header.valueAt(), header.frameBytes() - header.partsBytes());

  bool isValid = true;
  if (shape.kind == Kind::OPERATION) isValid = readExtras(extras, operation, sentence);
  if (isValid && shape.change == protocol::Change::KEY) isValid = readFirstTry(request->extras, operation, sentence);
  if (shape.kind == Kind::WALK) isValid = readWalk(extras, operation->opcode, request, sentence);
  if (shape.kind == Kind::CHANNEL && shape.extrasBytes > 0 && load<uint8_t>(extras) > protocol::ListenKind::PREFIX)
    isValid = refuse(sentence, "A subscription is to a channel (0) or a prefix (1), not %u", load<uint8_t>(extras));
  if (!isValid) request->kind = Kind::REFUSED;
  return true;
}

size_t missingBytes(std::string_view bytes) {
  constexpr size_t LEAST_BYTES = protocol::RESPONSE_HEADER_BYTES;
  if (bytes.size() < LEAST_BYTES) return LEAST_BYTES - bytes.size();
  return LENGTH_BYTES + load<uint32_t>(bytes.data()) - bytes.size();
}

size_t frameBytesMax(uint32_t valueBytesMax) {
  return protocol::REQUEST_HEADER_BYTES + protocol::Limit::EXTRAS_BYTES_MAX + protocol::Limit::KEY_BYTES_MAX +
         size_t{valueBytesMax};
}

size_t helloFrameBytesMax() {
  return protocol::REQUEST_HEADER_BYTES + protocol::HELLO_BYTES + protocol::Limit::HELLO_NAME_BYTES_MAX +
         protocol::Limit::HELLO_AUTH_BYTES_MAX;
}

}  // namespace henge
