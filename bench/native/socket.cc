#include "socket.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <cstring>

namespace henge::bench {

namespace {

// If less room is left before a read, the buffer's content moves to the front, or the buffer grows.
constexpr size_t ROOM_BYTES_MIN = 64 * 1024;
// For thousands of connections, whose buffers would otherwise take gigabytes. TLS needs room for whole records.
constexpr size_t SMALL_ROOM_BYTES_MIN = 2 * 1024;

int connectTo(const std::string& host, int port) {
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(static_cast<uint16_t>(port));
  if (inet_pton(AF_INET, host.c_str(), &address.sin_addr) != 1) fail("not an IPv4 address: " + host);
  const int descriptor = socket(AF_INET, SOCK_STREAM, 0);
  if (descriptor < 0) fail(std::string("socket: ") + std::strerror(errno));
  if (connect(descriptor, reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0) {
    fail("connect to " + host + ":" + std::to_string(port) + ": " + std::strerror(errno));
  }
  const int yes = 1;
  setsockopt(descriptor, IPPROTO_TCP, TCP_NODELAY, &yes, sizeof yes);
  return descriptor;
}

}  // namespace

void fail(const std::string& sentence) {
  std::fprintf(stderr, "loadgen: %s\n", sentence.c_str());
  std::exit(1);
}

Socket::Socket(const std::string& host, int port, const Dialect& dialect, bool isBlocking,
               const Certificates* certificates, bool isOneOfMany)
    : descriptor_(connectTo(host, port)),
      roomBytesMin_(isOneOfMany && certificates == nullptr ? SMALL_ROOM_BYTES_MIN : ROOM_BYTES_MIN),
      buffer_(4 * roomBytesMin_) {
  if (certificates != nullptr) {
    tls_ = certificates->open(TlsStream::Side::DIALLER);
    shakeHands();
  }
  std::string hello;
  if (dialect.greet(&hello)) {
    send(&hello);
    Reply reply;
    size_t bytes = 0;
    while ((bytes = dialect.read(input(), &reply)) == 0) receive();
    if (reply.outcome == Outcome::FAILED) fail("greeting refused: " + std::string(reply.bytes));
    consume(bytes);
  }
  if (!isBlocking) fcntl(descriptor_, F_SETFL, O_NONBLOCK);
}

Socket::~Socket() { close(descriptor_); }

void Socket::shakeHands() {
  arrived_.resize(ROOM_BYTES_MIN);
  decrypt({});
  while (tls_->state() == TlsStream::State::SHAKING) receive();
}

bool Socket::send(std::string* out) {
  if (tls_ == nullptr) return sendBytes(out);
  if (!out->empty()) tls_->write(*out, &encrypted_);
  out->clear();
  return sendBytes(&encrypted_);
}

// Returns whether there was any decrypted data.
bool Socket::decrypt(std::string_view arrived) {
  const size_t before = end_;
  if (tls_->state() == TlsStream::State::SHAKING) arrived.remove_prefix(tls_->shake(arrived, &encrypted_));
  end_ += tls_->read(&arrived, buffer_.data() + end_, buffer_.size() - end_, &encrypted_);
  if (tls_->state() == TlsStream::State::BROKEN) fail("TLS: " + tls_->failure());
  if (!encrypted_.empty()) sendBytes(&encrypted_);
  return end_ > before;
}

bool Socket::sendBytes(std::string* out) {
  size_t sent = 0;
  while (sent < out->size()) {
    const ssize_t bytes = ::send(descriptor_, out->data() + sent, out->size() - sent, MSG_NOSIGNAL);
    if (bytes < 0 && errno == EINTR) continue;
    if (bytes < 0 && errno == EAGAIN) break;
    if (bytes < 0) fail(std::string("send: ") + std::strerror(errno));
    sent += static_cast<size_t>(bytes);
  }
  out->erase(0, sent);
  return out->empty();
}

bool Socket::receive() {
  makeRoom();
  char* at = tls_ == nullptr ? buffer_.data() + end_ : arrived_.data();
  // Decrypted data is shorter than what arrives, but may include a record whose beginning arrived earlier.
  const size_t room = tls_ == nullptr ? buffer_.size() - end_ : ROOM_BYTES_MIN / 2;
  const ssize_t bytes = recv(descriptor_, at, room, 0);
  if (bytes < 0 && (errno == EAGAIN || errno == EINTR)) return false;
  if (bytes < 0) fail(std::string("receive: ") + std::strerror(errno));
  if (bytes == 0) fail("the server closed the connection");
  if (tls_ != nullptr) return decrypt({at, static_cast<size_t>(bytes)});
  end_ += static_cast<size_t>(bytes);
  return true;
}

void Socket::makeRoom() {
  if (begin_ == end_) begin_ = end_ = 0;
  if (buffer_.size() - end_ >= roomBytesMin_) return;
  std::memmove(buffer_.data(), buffer_.data() + begin_, end_ - begin_);
  end_ -= begin_;
  begin_ = 0;
  if (buffer_.size() - end_ < roomBytesMin_) buffer_.resize(2 * buffer_.size());
}

}  // namespace henge::bench
