// TLS, as a layer between an engine and its sockets.
//
//   sockets ──receive()──▶ TlsStream ──receive()──▶ engine ──write()──▶ TlsStream ──write()──▶ sockets
//
// Connections without a stream pass through: those of a Unix socket, which the file system protects.
//
// A socket may take only a part of a TLS record, and the engine must know which bytes are still to be sent. So its
// bytes count as taken only when the socket has the whole record that encrypts them. Until then the engine keeps them
// and offers them again, and write() skips them: `aheadBytes` says how many.
//
// Accepted connections shake hands on another thread (handshakes.h), which has their stream meanwhile. The engine
// closes those that have not finished within the time for HELLO, which begins anew when their turn has come.
//
// Requests and the connection's end may come right behind the client's last message of the handshake. The engine must
// get them in that order, so the socket is not read during the later steps. It is read during the first step: a client
// that leaves then cannot have sent a request, and its handshake is skipped.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "../../tls/tls_stream.h"
#include "../engine/engine.h"
#include "../engine/transport.h"
#include "handshakes.h"
#include "sockets.h"

namespace henge {

class Encryption final : public Inlet, public Outlet {
 public:
  using OnFailure = std::function<void(const std::string& address, const std::string& reason)>;

  // `wake` is called on another thread when goOn() has something to do. `onFailure` hears of failed handshakes.
  Encryption(Engine& engine, Sockets& sockets, std::function<void()> wake, OnFailure onFailure);
  Encryption(const Encryption&) = delete;
  Encryption& operator=(const Encryption&) = delete;

  // The caller of every function holds the engine's lock.

  // From now on `stream` encrypts the connection. Its handshake may have been done before.
  void begin(int32_t connection, std::unique_ptr<TlsStream> stream);
  // nullptr: the connection does not use TLS, or is still shaking hands.
  const TlsStream* streamOf(int32_t connection);
  // Goes on with connections whose handshake has made a step.
  void goOn();

  void receive(int32_t connection, std::string_view bytes) override;
  void writable(int32_t connection) override { engine_.writable(connection); }
  void takeBack(int32_t connection, std::string_view bytes) override;
  void finished(int32_t connection) override;
  void lost(int32_t connection) override;

  size_t write(int32_t connection, std::string_view bytes) override;
  void watch(int32_t connection, bool isReadable, bool isWritable) override;
  void finish(int32_t connection) override;
  void close(int32_t connection) override;
  void discardOnClose(int32_t connection) override { sockets_.discardOnClose(connection); }

 private:
  struct Line {
    int32_t connection = -1;
    std::unique_ptr<TlsStream> stream;  // nullptr: the thread of the handshakes has it
    std::string early;                  // received meanwhile
    uint64_t ticket = 0;      // of the handshake's first step, until that is done
    bool isOver = false;      // its further input is ignored
    std::string unsent;       // encrypted bytes that the socket has not taken
    size_t aheadBytes = 0;    // how many of the engine's unsent bytes are encrypted in `unsent` already
    bool isLost = false;      // its socket broke during a later step of the handshake

    bool isInLaterStep() const { return stream == nullptr && ticket == 0 && !isOver; }
  };

  bool send(Line& line);
  void tell(Line& line);
  void shake(Line& line, std::string_view bytes);
  void watchAsAsked(int32_t connection);
  void refuse(Line& line, std::string_view hello);
  void breakOff(Line& line);
  void forget(int32_t connection);

  Engine& engine_;
  Sockets& sockets_;
  const OnFailure onFailure_;
  const std::unique_ptr<char[]> plain_;
  std::string output_;       // encrypted bytes of the present call
  ByConnection<Line> lines_;
  bool isWriting_ = false;
  Handshakes handshakes_;
};

}  // namespace henge
