// The encryption of one connection, without a socket. read() decrypts received bytes, and write() encrypts bytes to be
// sent. OpenSSL reads from the caller's memory and writes to the caller's string, so this object keeps no bytes but the
// beginning of an incomplete record.
#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>

#include "openssl.h"

namespace henge {

class TlsStream {
 public:
  enum class Side { LISTENER, DIALLER };
  // SHAKING: the handshake is not complete. ENDED: the other end has closed its side. BROKEN: the stream has failed.
  enum class State { SHAKING, OPEN, ENDED, BROKEN };

  static std::unique_ptr<TlsStream> open(OsslContext* context, Side side, bool mustClientProve);
  ~TlsStream() { SSL_free(connection_); }
  TlsStream(const TlsStream&) = delete;
  TlsStream& operator=(const TlsStream&) = delete;

  // Goes on with the handshake. Takes bytes from the front of `input`, and returns their number; appends those to be
  // sent to `output`. A dialler calls this first with no input.
  size_t shake(std::string_view input, std::string* output);
  // HOT. Takes bytes from the front of `input`, decrypts them into `plain`, and returns their number there. If that is
  // less than `plainBytesMax`, the input is used up. Bytes that must be sent in return, such as new keys, are appended
  // to `output`, even if the stream fails.
  size_t read(std::string_view* input, char* plain, size_t plainBytesMax, std::string* output);
  // HOT. Encrypts all of `plain`, which is not empty, and appends it to `output`. False: the stream is BROKEN.
  bool write(std::string_view plain, std::string* output);
  // Appends the message that this side sends nothing more.
  void end(std::string* output);

  // Clears this thread's errors of OpenSSL, which it would take for new ones. A thread that uses OpenSSL for other
  // things too must call this before the functions above.
  static void forgetErrors() { ERR_clear_error(); }

  State state() const { return state_; }
  // No input has come yet.
  bool isFresh() const { return isFresh_; }
  Side side() const { return side_; }
  // Whether the other end has a node's certificate: signed by a trusted authority, and valid for servers, which a
  // client's is not.
  bool isNode() const;
  // 32 secret bytes that both ends of this connection can compute, and nobody in between. A proof that includes them is
  // valid on this connection only. Empty while the state is SHAKING.
  std::string binding() const;
  // The certificate that this end showed, in DER. Empty while the state is SHAKING.
  std::string certificate() const;
  // Why the state is BROKEN.
  const std::string& failure() const { return failure_; }

 private:
  friend struct TlsBio;

  TlsStream(OsslConnection* connection, Side side) : connection_(connection), side_(side) {}
  void note(int result);

  OsslConnection* const connection_;
  const Side side_;
  State state_ = State::SHAKING;
  bool isFresh_ = true;
  std::string failure_;
  // Set only while one of the functions above runs.
  std::string_view input_;
  std::string* output_ = nullptr;
};

}  // namespace henge
