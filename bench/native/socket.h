// A TCP connection, with TLS if there are certificates, and a buffer for received bytes. Any error ends the program: a
// load generator whose connection breaks has measured nothing.
#pragma once

#include <cstddef>
#include <string>
#include <memory>
#include <string_view>
#include <vector>

#include "../../native/tls/certificates.h"

#include "dialect.h"

namespace henge::bench {

// Prints the message and exits with status 1.
[[noreturn]] void fail(const std::string& sentence);

class Socket {
 public:
  // Connects, and sends the dialect's greeting if it has one. If `isBlocking` is false, send and receive never wait
  // afterwards. Without `certificates` the connection has no TLS. `isOneOfMany`: the buffer starts small.
  Socket(const std::string& host, int port, const Dialect& dialect, bool isBlocking,
         const Certificates* certificates = nullptr, bool isOneOfMany = false);
  Socket(const Socket&) = delete;
  Socket& operator=(const Socket&) = delete;
  ~Socket();

  int descriptor() const { return descriptor_; }

  // Sends as much as the kernel takes and keeps the rest in `out`; a blocking socket sends all. Returns whether `out`
  // is empty.
  bool send(std::string* out);

  // Appends received bytes to the input. Returns false if there were none.
  bool receive();

  std::string_view input() const { return {buffer_.data() + begin_, end_ - begin_}; }
  void consume(size_t bytes) { begin_ += bytes; }

 private:
  void makeRoom();
  void shakeHands();
  bool sendBytes(std::string* out);
  bool decrypt(std::string_view arrived);

  int descriptor_ = -1;
  std::unique_ptr<TlsStream> tls_;
  std::string encrypted_;
  std::vector<char> arrived_;
  size_t roomBytesMin_;
  std::vector<char> buffer_;
  size_t begin_ = 0;
  size_t end_ = 0;
};

}  // namespace henge::bench
