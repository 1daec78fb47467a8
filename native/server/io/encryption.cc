#include "encryption.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "../../protocol/henge/encoder.h"
#include "../../protocol/henge/parser.h"
#include "../../store/bytes.h"
#include "address.h"

namespace henge {

namespace {

// Room for the decrypted bytes of a time slice: those of one read, and the beginning of a record that came before.
constexpr size_t PLAIN_BYTES = 96 * 1024;
// Bytes that are encrypted at a time. Those that the socket does not take wait in this process's memory.
constexpr size_t PART_BYTES = 64 * 1024;
// More encrypted bytes than this wait only for a connection that keeps renewing its keys, which needs a response each
// time, and does not read the responses.
constexpr size_t UNSENT_BYTES_MAX = 4 * PART_BYTES;
// So much is kept of what is read while a handshake makes a step: in the first one, or from a socket that was reset.
constexpr size_t EARLY_BYTES_MAX = 64 * 1024;
constexpr const char* TLS_ONLY = "This node speaks TLS only: use the client's option tls, or --tls-ca";

// Whether a connection's first bytes are TLS: a record of type 22 and version 3.x. No HELLO begins with these bytes: as
// the length of its frame they would be too much.
bool isTls(std::string_view bytes) {
  static constexpr char RECORD[] = {0x16, 0x03};
  return bytes.size() < 3 || (memcmp(bytes.data(), RECORD, sizeof RECORD) == 0 && bytes[2] != 0);
}

}  // namespace

Encryption::Encryption(Engine& engine, Sockets& sockets, std::function<void()> wake, OnFailure onFailure)
    : engine_(engine),
      sockets_(sockets),
      onFailure_(std::move(onFailure)),
      plain_(new char[PLAIN_BYTES]),
      handshakes_(std::move(wake)) {}

void Encryption::begin(int32_t connection, std::unique_ptr<TlsStream> stream) {
  lines_.add(connection).stream = std::move(stream);
}

const TlsStream* Encryption::streamOf(int32_t connection) {
  const Line* line = lines_.find(connection);
  return line == nullptr ? nullptr : line->stream.get();
}

void Encryption::receive(int32_t connection, std::string_view bytes) {
  Line* line = lines_.find(connection);
  if (line == nullptr) return engine_.receive(connection, bytes);
  if (line->isOver) return;
  if (line->stream == nullptr || line->stream->state() == TlsStream::State::SHAKING) return shake(*line, bytes);
  TlsStream& stream = *line->stream;
  size_t count = PLAIN_BYTES;
  while (count == PLAIN_BYTES) {
    count = stream.read(&bytes, plain_.get(), PLAIN_BYTES, &output_);
    if (!output_.empty()) tell(*line);
    if (count > 0) engine_.receive(connection, {plain_.get(), count});
    // The engine may have closed the connection.
    if (line->connection != connection) return;
  }
  if (stream.state() == TlsStream::State::BROKEN) return breakOff(*line);
  if (stream.state() == TlsStream::State::ENDED) engine_.finished(connection);
}

void Encryption::shake(Line& line, std::string_view bytes) {
  if (line.stream == nullptr) {
    line.early.append(bytes);
    if (line.early.size() > EARLY_BYTES_MAX) breakOff(line);
    // A socket that was not read must show when the other end has closed.
    if (line.isOver) watchAsAsked(line.connection);
    return;
  }
  if (line.stream->isFresh() && !isTls(bytes)) return refuse(line, bytes);
  HandshakeStep step = {line.connection, std::move(line.stream), std::string(bytes), {},
                        addressOf(sockets_.descriptorOf(line.connection))};
  if (!step.stream->isFresh()) {
    handshakes_.resume(std::move(step));
    return watchAsAsked(line.connection);
  }
  line.ticket = handshakes_.begin(std::move(step));
  engine_.expectHello(line.connection, HANDSHAKE_WAIT_TICKS_MAX);
}

void Encryption::goOn() {
  for (HandshakeStep& step : handshakes_.takeDone()) {
    // Also if the other end has left meanwhile, as a TLS 1.3 client may: it does not wait for the verdict.
    if (step.stream->state() == TlsStream::State::BROKEN) onFailure_(step.address, step.stream->failure());
    Line* line = lines_.find(step.connection);
    if (line == nullptr || line->isOver) continue;
    if (std::exchange(line->ticket, 0) != 0) engine_.expectHello(line->connection, HELLO_TICKS_MAX);
    line->stream = std::move(step.stream);
    output_ = std::move(step.output);
    if (!output_.empty()) tell(*line);
    const std::string rest = step.input + std::exchange(line->early, {});
    if (line->stream->state() == TlsStream::State::BROKEN) breakOff(*line);
    else if (!rest.empty()) receive(line->connection, rest);
    // The engine may have closed the connection.
    if (line->connection != step.connection) continue;
    if (line->isLost) finished(step.connection);
    else watchAsAsked(step.connection);
  }
}

void Encryption::watch(int32_t connection, bool isReadable, bool isWritable) {
  const Line* line = lines_.find(connection);
  sockets_.watch(connection, isReadable && (line == nullptr || !line->isInLaterStep()), isWritable);
}

void Encryption::watchAsAsked(int32_t connection) {
  const Connection* asked = engine_.session().connections().find(connection);
  watch(connection, asked->isReadable, asked->isWatched);
}

// A read may have been under way when a later step began. The socket reports its end again when it is read next.
void Encryption::finished(int32_t connection) {
  const Line* line = lines_.find(connection);
  if (line == nullptr || !line->isInLaterStep()) engine_.finished(connection);
}

// Refuses a client that does not use TLS: responds to its HELLO with a sentence, unencrypted.
void Encryption::refuse(Line& line, std::string_view hello) {
  if (engine_.session().connections().find(line.connection)->redis != nullptr) {
    sockets_.write(line.connection, "-ERR This port speaks TLS only: use rediss://, or the client's option tls\r\n");
    return breakOff(line);
  }
  uint32_t id = 0;
  if (hello.size() >= ID_AT + sizeof id) memcpy(&id, hello.data() + ID_AT, sizeof id);
  char frame[protocol::RESPONSE_HEADER_BYTES + sizeof(Sentence::text)];
  const size_t bytes = encodeSentence(frame, id, protocol::Status::REFUSED, TLS_ONLY);
  sockets_.write(line.connection, {frame, bytes});
  breakOff(line);
}

// Ends a broken connection. A client's is closed after its last bytes were sent, a link at once: requests wait for its
// responses.
void Encryption::breakOff(Line& line) {
  line.isOver = true;
  const bool isLink = line.stream != nullptr && line.stream->side() == TlsStream::Side::DIALLER;
  if (isLink) engine_.hangUp(line.connection);
  else engine_.finish(line.connection);
}

// A later step of a handshake runs even so: it may tell why the other end has left.
void Encryption::forget(int32_t connection) {
  const Line* line = lines_.find(connection);
  if (line != nullptr && line->ticket != 0) handshakes_.cancel(line->ticket);
  lines_.remove(connection);
}

// A socket reports a reset even if it is not read. Requests that came before it run when the step is done.
void Encryption::lost(int32_t connection) {
  Line* line = lines_.find(connection);
  if (line != nullptr && line->isInLaterStep()) {
    line->isLost = true;
    return;
  }
  forget(connection);
  engine_.lost(connection);
}

// Sends all encrypted bytes. False: the socket did not take all of them.
bool Encryption::send(Line& line) {
  if (line.isLost) {
    line.unsent.clear();
    output_.clear();
  }
  if (!line.unsent.empty()) output_.insert(0, std::exchange(line.unsent, {}));
  if (output_.empty()) return true;
  const size_t sent = sockets_.write(line.connection, output_);
  // The socket may have given back earlier bytes (takeBack()), which are in `unsent` now and go first.
  line.unsent.append(output_, sent);
  output_.clear();
  return line.unsent.empty();
}

// Sends bytes that are not the engine's, such as those of a handshake. If the socket does not take them, the engine
// gets as many bytes to keep. It offers those again when the socket takes bytes, and then write() sends `unsent`
// instead.
void Encryption::tell(Line& line) {
  isWriting_ = true;
  const bool isSent = send(line);
  isWriting_ = false;
  if (line.unsent.size() > UNSENT_BYTES_MAX) {
    line.isOver = true;
    engine_.hangUp(line.connection);
  }
  if (isSent || line.aheadBytes > 0) return;
  line.aheadBytes = line.unsent.size();
  engine_.takeBack(line.connection, line.unsent);
}

void Encryption::takeBack(int32_t connection, std::string_view bytes) {
  Line* line = lines_.find(connection);
  if (line == nullptr) return engine_.takeBack(connection, bytes);
  line->unsent.insert(0, bytes);
  if (isWriting_) return;
  line->aheadBytes += bytes.size();
  engine_.takeBack(connection, bytes);
}

// HOT: once for each read.
size_t Encryption::write(int32_t connection, std::string_view bytes) {
  Line* line = lines_.find(connection);
  if (line == nullptr) return sockets_.write(connection, bytes);
  isWriting_ = true;
  size_t taken = 0;
  if (line->aheadBytes > 0 && send(*line)) {
    taken = std::min(line->aheadBytes, bytes.size());
    line->aheadBytes -= taken;
  }
  while (taken < bytes.size() && line->aheadBytes == 0) {
    const std::string_view part = bytes.substr(taken, PART_BYTES);
    // A broken connection takes all bytes, so that the engine keeps nothing for it.
    if (!line->stream->write(part, &output_)) taken = bytes.size();
    else if (send(*line)) taken += part.size();
    else line->aheadBytes = part.size();
  }
  isWriting_ = false;
  return taken;
}

void Encryption::finish(int32_t connection) {
  Line* line = lines_.find(connection);
  if (line != nullptr && line->stream != nullptr) {
    line->stream->end(&output_);
    tell(*line);
    // The engine calls finish() again when these bytes are sent.
    if (!line->unsent.empty()) return;
  }
  sockets_.finish(connection);
}

void Encryption::close(int32_t connection) {
  sockets_.close(connection);
  forget(connection);
}

}  // namespace henge
