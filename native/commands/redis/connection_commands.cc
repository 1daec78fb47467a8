#include "connection_commands.h"

#include <algorithm>

#include "channel_commands.h"
#include "databases.h"

namespace henge::redis {

namespace {

constexpr std::string_view WRONG_PASSWORD = "WRONGPASS invalid username-password pair or user is disabled.";
constexpr std::string_view NOT_PLAIN = " cannot contain spaces, newlines or special characters.";
constexpr size_t NAME_BYTES_MAX = 1024;

bool isPlain(std::string_view name) {
  const auto isPrinted = [](char one) { return one >= '!' && one <= '~'; };
  return name.size() <= NAME_BYTES_MAX && std::all_of(name.begin(), name.end(), isPrinted);
}

std::string badName() { return "ERR Client names" + std::string(NOT_PLAIN); }

void describeServer(const Client& client, Results results) {
  results.map(7);
  for (const std::string_view word : {std::string_view("server"), {"redis"}, {"version"}, REDIS_VERSION, {"proto"}})
    results.bytes(word);
  results.integer(client.version);
  results.bytes("id");
  results.integer(client.id);
  results.bytes("mode");
  results.bytes(client.mode());
  for (const std::string_view word : {"role", "master", "modules"}) results.bytes(word);
  results.array(0);
}

void accept(Client& client, const Login& login, Results results) {
  if (login.version == 0) return results.ok();
  client.version = login.version;
  if (login.name) client.name = *login.name;
  describeServer(client, results);
}

// Without users, there is only `default`, with any password.
void logIn(Call& call, Login login) {
  const bool isShort = login.user.size() + login.password.size() <= protocol::Limit::HELLO_AUTH_BYTES_MAX;
  if (call.node.settings.needsUser && isShort) call.client.login = std::move(login);
  else if (!call.node.settings.needsUser && login.user == "default") accept(call.client, login, call.results());
  else call.error(WRONG_PASSWORD);
}

std::string describeClient(const Client& client) {
  const size_t channels = client.subscriptions - client.patterns - client.shardChannels;
  return "id=" + std::to_string(client.id) + " name=" + client.name +
         (client.subscriptions > 0 ? " flags=P" : " flags=N") + " db=" + std::to_string(client.database) +
         " sub=" + std::to_string(channels) + " psub=" + std::to_string(client.patterns) +
         " ssub=" + std::to_string(client.shardChannels) +
         " multi=-1 watch=" + std::to_string(client.watched.size()) + " user=" + client.user +
         " resp=" + std::to_string(client.version) + " lib-name=" + client.libraryName +
         " lib-ver=" + client.libraryVersion + "\n";
}

// A client sees only itself, if it passes the filter.
void listClients(Call& call) {
  const Words& words = call.words;
  bool isListed = words.size() == 2;
  if (words.size() == 4 && isWord(words[2], "type")) {
    const std::string type = lowercaseOf(shown(words[3]));
    isListed = type == (call.client.subscriptions > 0 ? "pubsub" : "normal");
    if (type != "normal" && type != "master" && type != "replica" && type != "slave" && type != "pubsub")
      return call.error("ERR Unknown client type '" + shown(words[3]) + "'");
  } else if (words.size() > 3 && isWord(words[2], "id")) {
    for (size_t i = 3; i < words.size(); i++) {
      int64_t id = 0;
      if (!readInteger(words[i], &id)) return call.error("ERR Invalid client ID");
      isListed = isListed || id == call.client.id;
    }
  } else if (!isListed) {
    return call.error(Error::SYNTAX);
  }
  call.results().text(isListed ? describeClient(call.client) : "");
}

void setInfo(Call& call) {
  const Words& words = call.words;
  const bool isName = isWord(words[2], "lib-name");
  if (!isName && !isWord(words[2], "lib-ver")) return call.error("ERR Unrecognized option '" + shown(words[2]) + "'");
  if (!isPlain(words[3])) return call.error("ERR " + shown(words[2]) + std::string(NOT_PLAIN));
  (isName ? call.client.libraryName : call.client.libraryVersion) = words[3];
  call.results().ok();
}

}  // namespace

void planPing(Call& call) {
  if (call.words.size() > 2) return call.error(Error::arity("ping"));
  if (call.client.isListening()) {
    call.results().array(2);
    call.results().bytes("pong");
  }
  if (call.words.size() == 2) planEcho(call);
  else if (call.client.isListening()) call.results().bytes("");
  else call.results().status("PONG");
}

void planEcho(Call& call) { call.results().bytes(call.words[1]); }

void planQuit(Call& call) {
  call.client.isClosing = true;
  call.results().ok();
}

void planReset(Call& call) {
  if (call.client.subscriptions > 0) planSubscription(call);
  else call.plan.result = reset(call.client, call.node);
}

std::string reset(Client& client, const Node& node) {
  Client fresh;
  fresh.id = client.id;
  fresh.isOfCluster = client.isOfCluster;
  fresh.visits = client.visits;
  fresh.isAuthenticated = !node.settings.needsUser;
  fresh.isClosing = client.isClosing;
  fresh.hasPublished = client.hasPublished;
  std::swap(client, fresh);  // an assignment would keep the memory of strings
  std::string result;
  Results(&result).status("RESET");
  return result;
}

void planSelect(Call& call) {
  if (readDatabase(call.words[1], &call.client.database, call.results())) call.results().ok();
}

void planHello(Call& call) {
  const Words& words = call.words;
  int64_t version = call.client.version;
  if (words.size() > 1 && !readInteger(words[1], &version))
    return call.error("ERR Protocol version is not an integer or out of range");
  if (version != 2 && version != 3) return call.error("NOPROTO unsupported protocol version");
  Login login;
  login.version = static_cast<uint8_t>(version);
  bool hasPassword = false;
  for (size_t i = 2; i < words.size(); i++) {
    if (isWord(words[i], "auth") && i + 2 < words.size()) {
      login.user = words[++i];
      login.password = words[++i];
      hasPassword = true;
    } else if (isWord(words[i], "setname") && i + 1 < words.size()) {
      if (!isPlain(words[++i])) return call.error(badName());
      login.name = words[i];
    } else {
      return call.error("ERR Syntax error in HELLO option '" + shown(words[i]) + "'");
    }
  }
  if (hasPassword) return logIn(call, std::move(login));
  if (call.client.isAuthenticated) return accept(call.client, login, call.results());
  call.error(
      "NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO <proto> AUTH <user> "
      "<pass> option can be used to authenticate the client and select the RESP protocol version at the same time");
}

void planAuth(Call& call) {
  const Words& words = call.words;
  if (words.size() > 3) return call.error(Error::SYNTAX);
  if (words.size() == 2 && !call.node.settings.needsUser) {
    return call.error(
        "ERR AUTH <password> called without any password configured for the default user. Are you sure your "
        "configuration is correct?");
  }
  logIn(call, {std::string(words.size() == 3 ? words[1] : "default"), std::string(words.back()), 0, std::nullopt});
}

std::string endLogin(Client& client, std::string_view refusal, std::shared_ptr<const Rights> rights) {
  const Login login = *std::exchange(client.login, std::nullopt);
  if (!refusal.empty()) return errorOf(refusal);
  client.isAuthenticated = true;
  client.user = login.user;
  client.rights = std::move(rights);
  std::string result;
  accept(client, login, Results(&result));
  return result;
}

void planClient(Call& call) {
  const Words& words = call.words;
  Client& client = call.client;
  const std::string name = lowercaseOf(shown(words[1]));
  if (name == "id") return call.results().integer(client.id);
  if (name == "getname") return client.name.empty() ? call.results().nil() : call.results().bytes(client.name);
  if (name == "info") return call.results().text(describeClient(client));
  if (name == "list") return listClients(call);
  if (name == "setinfo") return setInfo(call);
  if (name == "setname") {
    if (!isPlain(words[2])) return call.error(badName());
    client.name = words[2];
  } else if (!isWord(words[2], "on") && !isWord(words[2], "off")) {
    return call.error(Error::SYNTAX);
  }
  call.results().ok();
}

void planAcl(Call& call) { call.results().bytes(call.client.user); }

}  // namespace henge::redis
