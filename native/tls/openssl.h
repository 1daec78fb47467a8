// The functions of Node's own OpenSSL that TLS needs here. The dynamic linker finds them when it loads the addon. They
// are weak symbols, which may be missing. So the addon is built without OpenSSL, and loads into every Node, whichever
// OpenSSL it has.
//
// Types are opaque, and the numbers are those of OpenSSL 3, which Node has since version 18.
#pragma once

#include <cstddef>
#include <cstdint>

namespace henge {

// OpenSSL calls these types SSL_CTX, SSL, BIO, BIO_METHOD and X509.
struct OsslContext;
struct OsslConnection;
struct OsslBio;
struct OsslBioMethod;
struct OsslCertificate;

using OsslPasswordCallback = int (*)(char* buffer, int size, int isWriting, void* data);

extern "C" {
[[gnu::weak]] const void* TLS_method();
[[gnu::weak]] OsslContext* SSL_CTX_new(const void* method);
[[gnu::weak]] void SSL_CTX_free(OsslContext*);
[[gnu::weak]] long SSL_CTX_ctrl(OsslContext*, int command, long number, void* pointer);
[[gnu::weak]] uint64_t SSL_CTX_set_options(OsslContext*, uint64_t options);
[[gnu::weak]] int SSL_CTX_set_num_tickets(OsslContext*, size_t count);
[[gnu::weak]] void SSL_CTX_set_default_passwd_cb(OsslContext*, OsslPasswordCallback);
[[gnu::weak]] int SSL_CTX_use_certificate_chain_file(OsslContext*, const char* path);
[[gnu::weak]] int SSL_CTX_use_PrivateKey_file(OsslContext*, const char* path, int type);
[[gnu::weak]] int SSL_CTX_check_private_key(const OsslContext*);
[[gnu::weak]] int SSL_CTX_load_verify_locations(OsslContext*, const char* file, const char* folder);
[[gnu::weak]] OsslConnection* SSL_new(OsslContext*);
[[gnu::weak]] void SSL_free(OsslConnection*);
[[gnu::weak]] void SSL_set_bio(OsslConnection*, OsslBio* read, OsslBio* write);
[[gnu::weak]] void SSL_set_verify(OsslConnection*, int mode, void* callback);
[[gnu::weak]] void SSL_set_accept_state(OsslConnection*);
[[gnu::weak]] void SSL_set_connect_state(OsslConnection*);
[[gnu::weak]] int SSL_do_handshake(OsslConnection*);
[[gnu::weak]] int SSL_read(OsslConnection*, void* bytes, int count);
[[gnu::weak]] int SSL_write(OsslConnection*, const void* bytes, int count);
[[gnu::weak]] int SSL_pending(const OsslConnection*);
[[gnu::weak]] int SSL_shutdown(OsslConnection*);
[[gnu::weak]] int SSL_get_error(const OsslConnection*, int result);
[[gnu::weak]] long SSL_get_verify_result(const OsslConnection*);
[[gnu::weak]] OsslCertificate* SSL_get0_peer_certificate(const OsslConnection*);
[[gnu::weak]] OsslCertificate* SSL_get_certificate(const OsslConnection*);
[[gnu::weak]] int SSL_export_keying_material(OsslConnection*, unsigned char* out, size_t bytes, const char* label,
                                             size_t labelBytes, const unsigned char* context, size_t contextBytes,
                                             int hasContext);
[[gnu::weak]] OsslBioMethod* BIO_meth_new(int type, const char* name);
[[gnu::weak]] int BIO_meth_set_read(OsslBioMethod*, int (*)(OsslBio*, char*, int));
[[gnu::weak]] int BIO_meth_set_write(OsslBioMethod*, int (*)(OsslBio*, const char*, int));
[[gnu::weak]] int BIO_meth_set_ctrl(OsslBioMethod*, long (*)(OsslBio*, int, long, void*));
[[gnu::weak]] int BIO_get_new_index();
[[gnu::weak]] OsslBio* BIO_new(const OsslBioMethod*);
[[gnu::weak]] void BIO_set_data(OsslBio*, void*);
[[gnu::weak]] void* BIO_get_data(OsslBio*);
[[gnu::weak]] void BIO_set_init(OsslBio*, int);
[[gnu::weak]] void BIO_set_flags(OsslBio*, int);
[[gnu::weak]] void BIO_clear_flags(OsslBio*, int);
[[gnu::weak]] void ERR_clear_error();
[[gnu::weak]] unsigned long ERR_peek_error();
[[gnu::weak]] const char* ERR_reason_error_string(unsigned long);
[[gnu::weak]] const char* X509_verify_cert_error_string(long);
[[gnu::weak]] int i2d_X509(const OsslCertificate*, unsigned char** out);
[[gnu::weak]] int X509_check_purpose(OsslCertificate*, int purpose, int isAuthority);
}  // extern "C"

// False: this Node shows no OpenSSL to addons, or an older one than version 3.
inline bool hasOpenSsl() { return SSL_get0_peer_certificate != nullptr; }

// Constants that the functions take and return, with OpenSSL's names.
namespace OpenSsl {
constexpr int CTRL_MODE = 33;
constexpr int CTRL_SET_SESS_CACHE_MODE = 44;
constexpr int CTRL_SET_MIN_PROTO_VERSION = 123;
constexpr long TLS1_2_VERSION = 0x0303;
constexpr long MODE_RELEASE_BUFFERS = 0x10;
constexpr uint64_t OP_NO_TICKET = 1ULL << 14;
constexpr uint64_t OP_NO_RENEGOTIATION = 1ULL << 30;
constexpr int VERIFY_PEER = 1;
constexpr int VERIFY_FAIL_IF_NO_PEER_CERT = 2;
constexpr int FILETYPE_PEM = 1;
constexpr int ERROR_WANT_READ = 2;
constexpr int ERROR_ZERO_RETURN = 6;
constexpr long X509_V_OK = 0;
constexpr int X509_PURPOSE_SSL_SERVER = 2;
constexpr int BIO_CTRL_FLUSH = 11;
constexpr int BIO_TYPE_SOURCE_SINK = 0x400;
constexpr int BIO_FLAGS_READ_LATER = 0x1 | 0x8;
}  // namespace OpenSsl

}  // namespace henge
