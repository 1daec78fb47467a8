#include "tls_stream.h"

#include <algorithm>
#include <climits>
#include <cstring>
#include <utility>

namespace henge {

// Lets OpenSSL read and write the caller's memory: an OpenSSL "BIO" whose data is the stream.
struct TlsBio {
  static TlsStream& streamOf(OsslBio* bio) { return *static_cast<TlsStream*>(BIO_get_data(bio)); }

  static int read(OsslBio* bio, char* out, int most) {
    std::string_view& input = streamOf(bio).input_;
    BIO_clear_flags(bio, OpenSsl::BIO_FLAGS_READ_LATER);
    if (input.empty()) {
      BIO_set_flags(bio, OpenSsl::BIO_FLAGS_READ_LATER);
      return -1;
    }
    const size_t count = std::min(input.size(), static_cast<size_t>(most));
    memcpy(out, input.data(), count);
    input.remove_prefix(count);
    return static_cast<int>(count);
  }

  static int write(OsslBio* bio, const char* bytes, int count) {
    std::string* output = streamOf(bio).output_;
    if (output == nullptr) return -1;
    output->append(bytes, static_cast<size_t>(count));
    return count;
  }

  static long control(OsslBio*, int command, long, void*) { return command == OpenSsl::BIO_CTRL_FLUSH ? 1 : 0; }

  static OsslBioMethod* makeMethod() {
    OsslBioMethod* method = BIO_meth_new(BIO_get_new_index() | OpenSsl::BIO_TYPE_SOURCE_SINK, "henge");
    BIO_meth_set_read(method, read);
    BIO_meth_set_write(method, write);
    BIO_meth_set_ctrl(method, control);
    return method;
  }

  static OsslBio* make(TlsStream* stream) {
    static const OsslBioMethod* const method = makeMethod();
    OsslBio* bio = BIO_new(method);
    BIO_set_data(bio, stream);
    BIO_set_init(bio, 1);
    return bio;
  }
};

std::unique_ptr<TlsStream> TlsStream::open(OsslContext* context, Side side, bool mustClientProve) {
  OsslConnection* connection = SSL_new(context);
  if (connection == nullptr) return nullptr;
  std::unique_ptr<TlsStream> stream(new TlsStream(connection, side));
  OsslBio* bio = TlsBio::make(stream.get());
  SSL_set_bio(connection, bio, bio);
  SSL_set_verify(connection, OpenSsl::VERIFY_PEER | (mustClientProve ? OpenSsl::VERIFY_FAIL_IF_NO_PEER_CERT : 0),
                     nullptr);
  if (side == Side::LISTENER) SSL_set_accept_state(connection);
  else SSL_set_connect_state(connection);
  return stream;
}

size_t TlsStream::shake(std::string_view input, std::string* output) {
  isFresh_ = false;
  input_ = input;
  output_ = output;
  const int result = SSL_do_handshake(connection_);
  if (result == 1) state_ = State::OPEN;
  else note(result);
  output_ = nullptr;
  return input.size() - std::exchange(input_, {}).size();
}

size_t TlsStream::read(std::string_view* input, char* plain, size_t plainBytesMax, std::string* output) {
  input_ = std::exchange(*input, {});
  output_ = output;
  size_t count = 0;
  while (count < plainBytesMax && state_ == State::OPEN) {
    const size_t room = std::min<size_t>(plainBytesMax - count, INT_MAX);
    const int result = SSL_read(connection_, plain + count, static_cast<int>(room));
    if (result <= 0) {
      note(result);
      break;
    }
    count += static_cast<size_t>(result);
    if (input_.empty() && SSL_pending(connection_) == 0) break;
  }
  if (state_ == State::OPEN) *input = input_;
  input_ = {};
  output_ = nullptr;
  return count;
}

bool TlsStream::write(std::string_view plain, std::string* output) {
  if (state_ == State::BROKEN) return false;
  output_ = output;
  const int result = SSL_write(connection_, plain.data(), static_cast<int>(plain.size()));
  output_ = nullptr;
  if (result > 0) return true;
  note(result);
  state_ = State::BROKEN;
  return false;
}

void TlsStream::end(std::string* output) {
  if (state_ != State::OPEN && state_ != State::ENDED) return;
  output_ = output;
  SSL_shutdown(connection_);
  output_ = nullptr;
  forgetErrors();
}

void TlsStream::note(int result) {
  const int error = SSL_get_error(connection_, result);
  if (error == OpenSsl::ERROR_WANT_READ) return;
  if (error == OpenSsl::ERROR_ZERO_RETURN) {
    state_ = State::ENDED;
    return;
  }
  state_ = State::BROKEN;
  const long verified = SSL_get_verify_result(connection_);
  const char* reason = verified != OpenSsl::X509_V_OK ? X509_verify_cert_error_string(verified)
                                                      : ERR_reason_error_string(ERR_peek_error());
  failure_ = reason == nullptr ? "the connection broke off" : reason;
  forgetErrors();
}

bool TlsStream::isNode() const {
  OsslCertificate* certificate = state_ == State::SHAKING ? nullptr : SSL_get0_peer_certificate(connection_);
  return certificate != nullptr && SSL_get_verify_result(connection_) == OpenSsl::X509_V_OK &&
         X509_check_purpose(certificate, OpenSsl::X509_PURPOSE_SSL_SERVER, 0) == 1;
}

std::string TlsStream::binding() const {
  static constexpr std::string_view LABEL = "EXPORTER-henge";
  std::string binding(32, '\0');
  auto* const out = reinterpret_cast<unsigned char*>(binding.data());
  const bool isMade =
      state_ != State::SHAKING && SSL_export_keying_material(connection_, out, binding.size(), LABEL.data(),
                                                             LABEL.size(), nullptr, 0, 0) == 1;
  return isMade ? binding : std::string();
}

std::string TlsStream::certificate() const {
  const OsslCertificate* own = state_ == State::SHAKING ? nullptr : SSL_get_certificate(connection_);
  const int bytes = own == nullptr ? 0 : i2d_X509(own, nullptr);
  if (bytes <= 0) return {};
  std::string der(static_cast<size_t>(bytes), '\0');
  auto* out = reinterpret_cast<unsigned char*>(der.data());
  return i2d_X509(own, &out) == bytes ? der : std::string();
}

}  // namespace henge
