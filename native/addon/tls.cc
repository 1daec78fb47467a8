// The classes NativeCertificates and NativeTlsStream: a node's certificates, and the encryption of a connection that
// JavaScript opens and then passes to native code.
#include <string>
#include <string_view>
#include <utility>

#include "call.h"
#include "classes.h"

namespace henge {

namespace {

constexpr const char* CODE = "TLS";
// Bytes decrypted at a time. The response to HELLO has less than 1 KiB.
constexpr size_t PLAIN_BYTES = 4096;

struct CertificatesBox final : Box {
  static constexpr Class CLASS = Class::CERTIFICATES;
  explicit CertificatesBox(std::shared_ptr<Certificates> made) : certificates(std::move(made)) {}
  const std::shared_ptr<Certificates> certificates;
};

struct StreamBox final : Box {
  static constexpr Class CLASS = Class::STREAM;
  explicit StreamBox(std::unique_ptr<TlsStream> made) : stream(std::move(made)) {}
  std::unique_ptr<TlsStream> stream;  // nullptr after a worker has taken it
};

bool read(napi_env env, Certificates& certificates, napi_value texts) {
  const Fields fields(env, texts);
  Pems pems;
  if (!fields.isObject() || !fields.at("cert").text(&pems.certificate) || !fields.at("key").text(&pems.key) ||
      !fields.at("ca").text(&pems.authorities)) {
    return false;
  }
  const std::string wrong = certificates.read(pems);
  if (!wrong.empty()) throwCoded(env, CODE, wrong);
  return wrong.empty();
}

napi_value readAgain(const Call& call, CertificatesBox& box) {
  read(call.env(), *box.certificates, call.argument(0));
  return nullptr;
}

template <TlsStream::Side Side>
napi_value openStream(const Call& call, CertificatesBox& box) {
  std::unique_ptr<TlsStream> stream = box.certificates->open(Side);
  if (stream != nullptr) return makeObject(call.env(), Class::STREAM, std::make_unique<StreamBox>(std::move(stream)));
  throwCoded(call.env(), CODE, "OpenSSL has no memory left");
  return nullptr;
}

template <napi_value (*Function)(const Call&, TlsStream&)>
napi_value ofStream(const Call& call, StreamBox& box) {
  if (box.stream != nullptr) return Function(call, *box.stream);
  throwCoded(call.env(), CODE, "A worker has this connection now");
  return nullptr;
}

napi_value receive(const Call& call, TlsStream& stream) {
  std::string_view input;
  if (!call.at(0, "bytes").bytes(&input)) return nullptr;
  TlsStream::forgetErrors();
  std::string plain;
  std::string output;
  if (stream.state() == TlsStream::State::SHAKING) input.remove_prefix(stream.shake(input, &output));
  char part[PLAIN_BYTES];
  for (size_t count = PLAIN_BYTES; count == PLAIN_BYTES;) {
    count = stream.read(&input, part, PLAIN_BYTES, &output);
    plain.append(part, count);
  }
  return makeRecord(call.env(), "plain, output, isOpen, failure", plain, output,
                    stream.state() == TlsStream::State::OPEN, makeText(call.env(), stream.failure()));
}

napi_value send(const Call& call, TlsStream& stream) {
  std::string_view plain;
  if (!call.at(0, "bytes").bytes(&plain)) return nullptr;
  TlsStream::forgetErrors();
  std::string output;
  if (!plain.empty()) stream.write(plain, &output);
  return makeValue(call.env(), output);
}

napi_value binding(const Call& call, TlsStream& stream) { return makeValue(call.env(), stream.binding()); }

napi_value makeCertificates(napi_env env, napi_callback_info info) {
  const Call call(env, info);
  const Fields fields(env, call.argument(0));
  CertificateFiles files;
  if (!fields.isObject() || !fields.at("certificate").text(&files.certificate) || !fields.at("key").text(&files.key) ||
      !fields.at("authorities").text(&files.authorities) ||
      !fields.at("mustClientsProve").boolean(&files.mustClientsProve)) {
    return nullptr;
  }
  auto certificates = std::make_shared<Certificates>(std::move(files));
  if (!read(env, *certificates, call.argument(1))) return nullptr;
  return makeObject(env, Class::CERTIFICATES, std::make_unique<CertificatesBox>(std::move(certificates)));
}

}  // namespace

void defineTls(napi_env env, napi_value exports) {
  defineClass(env, Class::CERTIFICATES, "NativeCertificates",
              {{"read", method<CertificatesBox, readAgain>},
               {"dial", method<CertificatesBox, openStream<TlsStream::Side::DIALLER>>},
               {"accept", method<CertificatesBox, openStream<TlsStream::Side::LISTENER>>}});
  defineClass(env, Class::STREAM, "NativeTlsStream",
              {{"receive", method<StreamBox, ofStream<receive>>},
               {"send", method<StreamBox, ofStream<send>>},
               {"binding", method<StreamBox, ofStream<binding>>}});
  defineFunction(env, exports, "certificates", makeCertificates);
}

std::shared_ptr<const Certificates> certificatesOf(napi_env env, napi_value object) {
  const auto* box = boxOf<CertificatesBox>(env, object);
  return box == nullptr ? nullptr : box->certificates;
}

std::unique_ptr<TlsStream> takeStream(napi_env env, napi_value object) {
  auto* box = boxOf<StreamBox>(env, object);
  if (box == nullptr) return nullptr;
  if (box->stream == nullptr) throwCoded(env, CODE, "A worker has this connection already");
  return std::move(box->stream);
}

}  // namespace henge
