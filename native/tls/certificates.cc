#include "certificates.h"

#include <sys/mman.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <system_error>
#include <utility>

namespace henge {

namespace {

// Nobody can type a password when a daemon starts, so keys with a password are refused.
int noPassword(char*, int, int, void*) { return 0; }

std::string cannotRead(const std::string& path) {
  if (access(path.c_str(), R_OK) != 0) return path + " cannot be read: " + std::generic_category().message(errno);
  const char* reason = ERR_reason_error_string(ERR_peek_error());
  return path + " cannot be used: " + (reason == nullptr ? "it is not a valid PEM file" : reason);
}

// OpenSSL reads PEM only as ASCII. A file in UTF-16, or with byte order marks, becomes ASCII when its zero bytes and
// those above 127 are dropped. OpenSSL gets that copy as a file in memory, and any other file as it is.
class PemFile {
 public:
  explicit PemFile(const std::string& path) : path_(path) {
    // Not a C++ stream, which needs symbols that musl and older glibcs lack.
    FILE* file = std::fopen(path.c_str(), "rbe");
    if (file == nullptr) return;
    std::string ascii;
    size_t bytes = 0;
    for (int byte = 0; bytes < BYTES_MAX && (byte = std::fgetc(file)) >= 0; bytes++) {
      if (byte > 0 && byte < 128) ascii.push_back(static_cast<char>(byte));
    }
    static_cast<void>(std::fclose(file));
    if (ascii.size() == bytes || bytes == BYTES_MAX) return;
    copy_ = memfd_create("henge-pem", MFD_CLOEXEC);
    if (copy_ >= 0 && write(copy_, ascii.data(), ascii.size()) == static_cast<ssize_t>(ascii.size())) {
      path_ = "/proc/self/fd/" + std::to_string(copy_);
    }
  }
  PemFile(const PemFile&) = delete;
  PemFile& operator=(const PemFile&) = delete;
  ~PemFile() {
    if (copy_ >= 0) close(copy_);
  }

  const char* path() const { return path_.c_str(); }

 private:
  // Far more than a bundle of all public authorities.
  static constexpr size_t BYTES_MAX = size_t{8} << 20;

  std::string path_;
  int copy_ = -1;
};

}  // namespace

std::string Certificates::read() {
  if (!hasOpenSsl()) return "this Node shows no OpenSSL 3 to addons, which TLS needs: use one from nodejs.org";
  ERR_clear_error();
  Context context(SSL_CTX_new(TLS_method()));
  if (context == nullptr) return "OpenSSL has no memory left";
  std::string wrong = fill(context.get());
  ERR_clear_error();
  if (!wrong.empty()) return wrong;
  const std::lock_guard<std::mutex> hold(mutex_);
  context_.swap(context);
  return {};
}

// Configures TLS, and loads the files. Sessions cannot be resumed: all workers would have to know their tickets. Idle
// connections free their buffers, which saves 34 KB each.
std::string Certificates::fill(OsslContext* context) const {
  SSL_CTX_ctrl(context, OpenSsl::CTRL_SET_MIN_PROTO_VERSION, OpenSsl::TLS1_2_VERSION, nullptr);
  SSL_CTX_ctrl(context, OpenSsl::CTRL_SET_SESS_CACHE_MODE, 0, nullptr);
  SSL_CTX_ctrl(context, OpenSsl::CTRL_MODE, OpenSsl::MODE_RELEASE_BUFFERS, nullptr);
  SSL_CTX_set_options(context, OpenSsl::OP_NO_TICKET | OpenSsl::OP_NO_RENEGOTIATION);
  SSL_CTX_set_num_tickets(context, 0);
  SSL_CTX_set_default_passwd_cb(context, noPassword);
  const auto& [certificate, key, authorities, mustClientsProve] = files_;
  if (SSL_CTX_use_certificate_chain_file(context, PemFile(certificate).path()) != 1) return cannotRead(certificate);
  if (SSL_CTX_use_PrivateKey_file(context, PemFile(key).path(), OpenSsl::FILETYPE_PEM) != 1) return cannotRead(key);
  if (SSL_CTX_check_private_key(context) != 1) return key + " is not the key of " + certificate;
  if (SSL_CTX_load_verify_locations(context, PemFile(authorities).path(), nullptr) != 1) return cannotRead(authorities);
  return {};
}

std::unique_ptr<TlsStream> Certificates::open(TlsStream::Side side) const {
  const std::lock_guard<std::mutex> hold(mutex_);
  return TlsStream::open(context_.get(), side, files_.mustClientsProve);
}

}  // namespace henge
