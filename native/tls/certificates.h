// A node's certificate, its key, and the authorities that it trusts to sign certificates of nodes and clients. The
// files can be read again at any time; open connections keep the certificates that they began with.
#pragma once

#include <memory>
#include <mutex>
#include <string>

#include "openssl.h"
#include "tls_stream.h"

namespace henge {

struct CertificateFiles {
  // All files are PEM. This one has the node's certificate, followed by intermediate ones, if any.
  std::string certificate;
  std::string key;
  std::string authorities;
  // Clients need a certificate too, as nodes always do.
  bool mustClientsProve = false;
};

// The content of those files, as the primary process has read and judged it. An empty part is read from its file.
struct Pems {
  std::string certificate;
  std::string key;
  std::string authorities;
};

class Certificates {
 public:
  explicit Certificates(CertificateFiles files) : files_(std::move(files)) {}
  Certificates(const Certificates&) = delete;
  Certificates& operator=(const Certificates&) = delete;

  // Loads the files. Returns an empty string, or else a sentence that says what is wrong; then the certificates that
  // were read before stay in use.
  std::string read(const Pems& pems = {});
  // Begins the encryption of a connection. For any thread, after a successful read(). nullptr: out of memory.
  std::unique_ptr<TlsStream> open(TlsStream::Side side) const;

 private:
  struct Free {
    void operator()(OsslContext* context) const { SSL_CTX_free(context); }
  };
  using Context = std::unique_ptr<OsslContext, Free>;

  std::string fill(OsslContext* context, const Pems& pems) const;

  const CertificateFiles files_;
  mutable std::mutex mutex_;
  Context context_;
};

}  // namespace henge
