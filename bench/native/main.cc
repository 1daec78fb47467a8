// The harness's native load generator. It has one thread, so it uses one core and leaves the other one to the server.
//
//   loadgen load|fill|replay henge|resp|memcached --port N [--OPTION VALUE ...]
//
// load and fill: --host --connections --depth --keys --value-bytes --set-share --warm-up --seconds --seed
//                --tls-cert --tls-key --tls-ca
//                --ports FILE, with the port of each key on a line
// replay: --host --file

#include <cstdlib>
#include <fstream>
#include <iterator>
#include <map>
#include <memory>
#include <string>

#include "load.h"
#include "replay.h"
#include "socket.h"

using namespace henge::bench;

namespace {

class Options {
 public:
  Options(int count, char** words) {
    for (int index = 3; index + 1 < count; index += 2) {
      const std::string name = words[index];
      if (name.rfind("--", 0) != 0) fail("not an option: " + name);
      values_[name.substr(2)] = words[index + 1];
    }
  }

  // Overwrites the default if the option was given.
  void take(const std::string& name, std::string* value) const {
    const auto found = values_.find(name);
    if (found != values_.end()) *value = found->second;
  }

  void take(const std::string& name, double* value) const {
    std::string text;
    take(name, &text);
    if (!text.empty()) *value = std::strtod(text.c_str(), nullptr);
  }

  template <typename Integer>
  void take(const std::string& name, Integer* value) const {
    double number = static_cast<double>(*value);
    take(name, &number);
    *value = static_cast<Integer>(number);
  }

 private:
  std::map<std::string, std::string> values_;
};

LoadOptions loadOptions(const Options& given) {
  LoadOptions options;
  given.take("host", &options.host);
  given.take("port", &options.port);
  given.take("connections", &options.connections);
  given.take("depth", &options.depth);
  given.take("keys", &options.keys);
  given.take("value-bytes", &options.valueBytes);
  given.take("set-share", &options.setShare);
  given.take("warm-up", &options.warmUpSeconds);
  given.take("seconds", &options.seconds);
  given.take("seed", &options.seed);
  std::string portsFile;
  given.take("ports", &portsFile);
  if (!portsFile.empty()) {
    std::ifstream lines(portsFile);
    options.ports.assign(std::istream_iterator<int>(lines), {});
    if (options.ports.size() != options.keys) fail("--ports needs a file with one port for each key");
  }
  if (options.depth == 0 || options.keys == 0) fail("--depth and --keys are at least 1");
  if (options.valueBytes < 20) fail("--value-bytes is at least 20: a value begins with its key");
  return options;
}

// The nodes' TLS code (native/tls/) with the system's OpenSSL, which the harness loads together with this program.
// Returns nullptr without certificates.
std::unique_ptr<henge::Certificates> certificates(const Options& given) {
  henge::CertificateFiles files;
  given.take("tls-cert", &files.certificate);
  given.take("tls-key", &files.key);
  given.take("tls-ca", &files.authorities);
  if (files.certificate.empty()) return nullptr;
  auto certificates = std::make_unique<henge::Certificates>(std::move(files));
  const std::string wrong = certificates->read();
  if (!wrong.empty()) fail(wrong);
  return certificates;
}

ReplayOptions replayOptions(const Options& given) {
  ReplayOptions options;
  given.take("host", &options.host);
  given.take("port", &options.port);
  given.take("file", &options.file);
  return options;
}

}  // namespace

int main(int count, char** words) {
  if (count < 3) fail("usage: loadgen load|fill|replay henge|resp|memcached --port N [--OPTION VALUE ...]");
  const std::string action = words[1];
  const auto dialect = Dialect::named(words[2]);
  if (dialect == nullptr) fail(std::string("no dialect is called ") + words[2]);
  const Options given(count, words);
  const auto owned = certificates(given);
  LoadOptions options = loadOptions(given);
  options.certificates = owned.get();
  if (action == "load") load(*dialect, options);
  else if (action == "fill") fill(*dialect, options);
  else if (action == "replay") replay(*dialect, replayOptions(given));
  else fail("no action is called " + action);
  return 0;
}
