#include "certificates.h"

#include <sys/mman.h>
#include <unistd.h>

#include <cerrno>
#include <string_view>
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

// Gives OpenSSL a text as a file in memory. Without a text, or where the system has no such files, it gets the path.
class PemFile {
 public:
  PemFile(std::string path, std::string_view text) : path_(std::move(path)) {
    if (text.empty()) return;
    copy_ = memfd_create("henge-pem", MFD_CLOEXEC);
    if (copy_ >= 0 && write(copy_, text.data(), text.size()) == static_cast<ssize_t>(text.size())) {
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
  std::string path_;
  int copy_ = -1;
};

}  // namespace

std::string Certificates::read(const Pems& pems) {
  if (!hasOpenSsl()) return "this Node shows no OpenSSL 3 to addons, which TLS needs: use one from nodejs.org";
  ERR_clear_error();
  Context context(SSL_CTX_new(TLS_method()));
  if (context == nullptr) return "OpenSSL has no memory left";
  std::string wrong = fill(context.get(), pems);
  ERR_clear_error();
  if (!wrong.empty()) return wrong;
  const std::lock_guard<std::mutex> hold(mutex_);
  context_.swap(context);
  return {};
}

// Configures TLS, and loads the files. Sessions cannot be resumed: all workers would have to know their tickets. Idle
// connections free their buffers, which saves 34 KB each.
std::string Certificates::fill(OsslContext* context, const Pems& pems) const {
  SSL_CTX_ctrl(context, OpenSsl::CTRL_SET_MIN_PROTO_VERSION, OpenSsl::TLS1_2_VERSION, nullptr);
  SSL_CTX_ctrl(context, OpenSsl::CTRL_SET_SESS_CACHE_MODE, 0, nullptr);
  SSL_CTX_ctrl(context, OpenSsl::CTRL_MODE, OpenSsl::MODE_RELEASE_BUFFERS, nullptr);
  SSL_CTX_set_options(context, OpenSsl::OP_NO_TICKET | OpenSsl::OP_NO_RENEGOTIATION);
  SSL_CTX_set_num_tickets(context, 0);
  SSL_CTX_set_default_passwd_cb(context, noPassword);
  const auto& [certificate, key, authorities, mustClientsProve] = files_;
  const PemFile chainFile(certificate, pems.certificate);
  const PemFile keyFile(key, pems.key);
  const PemFile trustedFile(authorities, pems.authorities);
  if (SSL_CTX_use_certificate_chain_file(context, chainFile.path()) != 1) return cannotRead(certificate);
  if (SSL_CTX_use_PrivateKey_file(context, keyFile.path(), OpenSsl::FILETYPE_PEM) != 1) return cannotRead(key);
  if (SSL_CTX_check_private_key(context) != 1) return key + " is not the key of " + certificate;
  if (SSL_CTX_load_verify_locations(context, trustedFile.path(), nullptr) != 1) return cannotRead(authorities);
  return {};
}

std::unique_ptr<TlsStream> Certificates::open(TlsStream::Side side) const {
  const std::lock_guard<std::mutex> hold(mutex_);
  return TlsStream::open(context_.get(), side, files_.mustClientsProve);
}

}  // namespace henge
