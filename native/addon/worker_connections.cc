// A worker's methods for connections: serving sockets, carrying bytes by hand, JavaScript's calls to the engine, links
// to other nodes, and news.
//
// A connection may end before JavaScript hears of it. So calls for a connection that has ended are ignored.
#include <fcntl.h>
#include <unistd.h>

#include <string>

#include "../commands/inspection.h"
#include "classes.h"
#include "invoke.h"
#include "worker_box.h"

namespace henge {

static napi_value makeValue(napi_env env, const Carried& carried) {
  return makeRecord(env, "connection, bytes", carried.connection, carried.bytes);
}

static napi_value makeValue(napi_env env, const ControlFrame& frame) {
  return makeRecord(env, "connection, nodeNumber, requestId, opcode, extras, key, value", frame.connection, frame.node,
                    frame.requestId, static_cast<uint8_t>(frame.opcode), frame.extras, frame.key, frame.value);
}

static napi_value makeValue(napi_env env, const Ended& ended) {
  return makeRecord(env, "connection, nodeNumber, isLink", ended.connection, ended.node, ended.isLink);
}

static napi_value makeValue(napi_env env, const Ahead& ahead) {
  return makeRecord(env, "epoch, nodeNumber", ahead.epoch, ahead.node);
}

static napi_value makeValue(napi_env env, const FeedDial& dial) {
  return makeRecord(env, "source, address", dial.source, makeText(env, dial.address));
}

static napi_value makeValue(napi_env env, const ConnectionCounts& counts) {
  return makeRecord(env,
                    "open, clients, watchers, accepted, refused, timedOut, unsentBytes, redisClients, forwarders, "
                    "redisCommands, forwarded, forwardsInDoubt, subscribers, sinks, published, delivered, messageGaps, "
                    "tooFewCopies, redisDegradedReads, redisWritesRepeated, redisWritesUncertain, redisWritesDropped, "
                    "slowedWrites, movableSubscribers, ungranted, redisRedirects",
                    counts.open, counts.clients, counts.watchers, counts.accepted, counts.refused, counts.timedOut,
                    counts.unsentBytes, counts.redisClients, counts.forwarders, counts.redisCommands, counts.forwarded,
                    counts.forwardsInDoubt, counts.subscribers, counts.sinks, counts.published, counts.delivered,
                    counts.messageGaps, counts.tooFewCopies, counts.redisDegradedReads, counts.redisWrites.repeated,
                    counts.redisWrites.uncertain, counts.redisWrites.dropped, counts.slowedWrites,
                    counts.movableSubscribers, counts.ungranted, counts.redisRedirects);
}

static napi_value makeValue(napi_env env, const FailedHandshakes& failed) {
  return makeRecord(env, "address, reason, count", makeText(env, failed.address), makeText(env, failed.reason),
                    failed.count);
}

static napi_value makeValue(napi_env env, const Busy& busy) {
  return makeRecord(env, "connection, requests", busy.connection, busy.requests);
}

static napi_value makeValue(napi_env env, const SampledKey& sampled) {
  return makeRecord(env, "slot, key, isOwn", sampled.slot, sampled.key, sampled.isOwn);
}

namespace {

bool readConnection(const Call& call, int32_t* connection) {
  return call.at(0, "connection").integer(0, INT32_MAX, connection);
}

bool readList(const Call& call, const Given& given, const char* name, std::vector<std::string>* list) {
  std::string_view bytes;
  if (!given.bytes(&bytes)) return false;
  if (readPrefixes(bytes, list)) return true;
  napi_throw_range_error(call.env(), nullptr, (std::string(name) + " must be a list of lengths and bytes").c_str());
  return false;
}

template <auto Method>
napi_value session(const Call& call, WorkerBox& box) {
  box.wake();
  return invoke(call, box.engine().session(), Method);
}

template <auto Method>
napi_value engine(const Call& call, WorkerBox& box) {
  return invoke(call, box.engine(), Method);
}

// ---- sockets --------------------------------------------------------------------------------------------------------

napi_value serve(const Call& call, WorkerBox& box) {
  const napi_env env = call.env();
  const Fields fields(env, call.argument(0));
  EngineLimits limits;
  uint64_t idleTimeoutMs = 0;
  std::string io;
  if (!fields.isObject() || !fields.at("clientsMax").integer(1, UINT32_MAX, &limits.clientsMax) ||
      !fields.optional("keepsIdleRedis").boolean(&limits.keepsIdleRedis) ||
      !fields.at("idleTimeoutMs").integer(0, UINT32_MAX, &idleTimeoutMs) || !fields.at("io").text(&io)) {
    return nullptr;
  }
  std::shared_ptr<const Certificates> certificates;
  if (fields.has("certificates")) {
    certificates = certificatesOf(env, fields.get("certificates"));
    if (certificates == nullptr) return nullptr;
  }
  limits.idleTicksMax = static_cast<uint32_t>((idleTimeoutMs + Engine::TICK_MS - 1) / Engine::TICK_MS);
  const Io way = io == "epoll" ? Io::EPOLL : Io::IO_URING;
  if (!box.serve(limits, way, std::move(certificates), call.argument(1))) return nullptr;
  return makeText(env, box.loop()->io() == Io::EPOLL ? "epoll" : "io_uring");
}

napi_value serveRedis(const Call& call, WorkerBox& box) {
  const Fields fields(call.env(), call.argument(0));
  redis::Settings settings;
  const auto readPairs = [&](const char* name, redis::Settings::Pairs* pairs) {
    std::vector<std::string> list;
    if (!readList(call, fields.at(name), name, &list)) return false;
    for (size_t i = 0; i + 1 < list.size(); i += 2) pairs->emplace_back(list[i], list[i + 1]);
    return true;
  };
  const bool isRead = fields.isObject() && fields.at("needsUser").boolean(&settings.needsUser) &&
                      fields.at("level").integer(WriteLevel::ONE, WriteLevel::ALL, &settings.level) &&
                      fields.optional("port").integer(0, UINT16_MAX, &settings.port) &&
                      fields.optional("clusterPort").integer(0, UINT16_MAX, &settings.clusterPort) &&
                      fields.optional("hasTls").boolean(&settings.hasTls) &&
                      readPairs("facts", &settings.facts) && readPairs("config", &settings.config);
  if (isRead) box.engine().session().redis().node().settings = std::move(settings);
  return nullptr;
}

napi_value listClusterPorts(const Call& call, WorkerBox& box) {
  constexpr size_t FIELDS = 4;
  std::vector<std::string> list;
  if (!readList(call, call.at(0, "members"), "members", &list)) return nullptr;
  const auto readNumber = [](const std::string& text, uint16_t* number) {
    int64_t read = 0;
    const bool isRead = redis::readInteger(text, &read) && read > 0 && read <= UINT16_MAX;
    *number = static_cast<uint16_t>(read);
    return isRead;
  };
  std::vector<redis::SlotMap::Member> members;
  bool isValid = list.size() % FIELDS == 0;
  for (size_t i = 0; isValid && i < list.size(); i += FIELDS) {
    auto& member = members.emplace_back(redis::SlotMap::Member{0, list[i + 1], list[i + 2], 0});
    isValid = readNumber(list[i], &member.number) && readNumber(list[i + 3], &member.port);
  }
  if (require(call.env(), isValid, "Each member must have a number, an id, a host and a port"))
    box.engine().session().redis().node().slotMap.setMembers(std::move(members));
  return nullptr;
}

napi_value enableScripts(const Call& call, WorkerBox& box) {
  return invoke(call, box.engine().session().redis(), &RedisRequests::enableScripts);
}

bool isServing(const Call& call, WorkerBox& box) {
  return require(call.env(), box.loop() != nullptr, "The worker serves no sockets: call serve() first");
}

template <auto Method>
napi_value loop(const Call& call, WorkerBox& box) {
  if (!isServing(call, box)) return nullptr;
  box.wake();
  return invoke(call, *box.loop(), Method);
}

napi_value adopt(const Call& call, WorkerBox& box) {
  const napi_env env = call.env();
  int descriptor = -1;
  bool isDialled = false;
  if (!isServing(call, box) || !call.at(0, "descriptor").integer(0, INT32_MAX, &descriptor)) return nullptr;
  if (!call.at(1, "isDialled").boolean(&isDialled)) return nullptr;
  std::unique_ptr<TlsStream> stream;
  if (call.has(2)) {
    stream = takeStream(env, call.argument(2));
    if (stream == nullptr) return nullptr;
  }
  const int own = fcntl(descriptor, F_DUPFD_CLOEXEC, 0);
  const int32_t connection = own < 0 ? -1 : isDialled ? box.engine().dialled() : box.engine().accept();
  if (connection >= 0) {
    box.loop()->adopt(connection, own, std::move(stream));
    box.wake();
  } else if (own >= 0) {
    ::close(own);
  }
  return makeNumber(env, connection);
}

napi_value address(const Call& call, WorkerBox& box) {
  int32_t connection = -1;
  if (!readConnection(call, &connection)) return nullptr;
  return makeText(call.env(), box.loop() == nullptr ? "" : box.loop()->addressOf(connection));
}

napi_value redisName(const Call& call, WorkerBox& box) {
  int32_t number = -1;
  if (!readConnection(call, &number)) return nullptr;
  const Connection* connection = box.engine().session().connections().find(number);
  return makeText(call.env(), connection != nullptr && connection->redis ? connection->redis->client.name : "");
}

napi_value takeRefusals(const Call& call, WorkerBox& box) {
  const Refusals refusals = box.loop() == nullptr ? Refusals() : box.loop()->takeRefusals();
  return makeRecord(call.env(), "outOfDescriptors, handshakes", refusals.outOfDescriptors, refusals.handshakes);
}

napi_value tls(const Call& call, WorkerBox& box) {
  int32_t connection = -1;
  if (!readConnection(call, &connection)) return nullptr;
  const TlsStream* stream = box.loop() == nullptr ? nullptr : box.loop()->streamOf(connection);
  if (stream == nullptr) return nullptr;
  return makeRecord(call.env(), "isNode, binding, certificate", stream->isNode(), stream->binding(),
                    stream->certificate());
}

// ---- bytes carried by hand ------------------------------------------------------------------------------------------

bool isByHand(const Call& call, WorkerBox& box) {
  return require(call.env(), box.loop() == nullptr, "The worker serves sockets: its bytes cannot be carried by hand");
}

napi_value connect(const Call& call, WorkerBox& box) {
  bool isDialled = false;
  if (!isByHand(call, box) || !call.at(0, "isDialled").boolean(&isDialled)) return nullptr;
  return makeNumber(call.env(), isDialled ? box.engine().dialled() : box.engine().accept());
}

template <Speaks Protocol>
napi_value accept(const Call& call, WorkerBox& box) {
  return isByHand(call, box) ? makeNumber(call.env(), box.engine().accept(Protocol)) : nullptr;
}

template <auto Method>
napi_value byHand(const Call& call, WorkerBox& box) {
  return isByHand(call, box) ? invoke(call, box.engine(), Method) : nullptr;
}

napi_value deliver(const Call& call, WorkerBox& box) {
  if (!isByHand(call, box)) return nullptr;
  while (box.engine().settle()) continue;
  return makeValue(call.env(), box.tape().take());
}

// ---- JavaScript's calls to the engine -------------------------------------------------------------------------------

// Reads roles and prefixes from argument `first` on, if they are given.
bool readRights(const Call& call, size_t first, std::shared_ptr<Rights>* rights) {
  if (!call.has(first)) return true;
  *rights = std::make_shared<Rights>();
  return call.at(first, "roles").integer(0, UINT8_MAX, &(*rights)->roles) &&
         readList(call, call.at(first + 1, "prefixes"), "prefixes", &(*rights)->prefixes);
}

napi_value login(const Call& call, WorkerBox& box) {
  int32_t connection = -1;
  std::string_view refusal;
  std::shared_ptr<Rights> rights;
  if (!readConnection(call, &connection) || !call.at(1, "refusal").bytes(&refusal)) return nullptr;
  if (!readRights(call, 2, &rights)) return nullptr;
  box.wake();
  box.engine().login(connection, refusal, std::move(rights));
  return nullptr;
}

napi_value greet(const Call& call, WorkerBox& box) {
  int32_t connection = -1;
  uint8_t role = 0;
  uint16_t node = 0;
  std::string_view response;
  if (!readConnection(call, &connection)) return nullptr;
  if (!call.at(1, "role").integer(protocol::Role::CLIENT, protocol::Role::FEED, &role)) return nullptr;
  if (!call.at(2, "nodeNumber").integer(0, UINT16_MAX, &node) || !call.at(3, "response").bytes(&response))
    return nullptr;
  std::shared_ptr<Rights> rights;
  if (!readRights(call, 4, &rights)) return nullptr;
  box.wake();
  const bool isRefused =
      role == protocol::Role::CLIENT && box.loop() != nullptr && box.loop()->refusesClient(connection);
  return makeValue(call.env(),
                   !isRefused && box.engine().greet(connection, role, node, std::string(response), std::move(rights)));
}

// Calls a method of the engine. The thread that has the sockets then does what the method noted.
template <auto Method>
napi_value tell(const Call& call, WorkerBox& box) {
  box.wake();
  return invoke(call, box.engine(), Method);
}

// ---- links ----------------------------------------------------------------------------------------------------------

napi_value request(const Call& call, WorkerBox& box) {
  int32_t connection = -1;
  std::string_view frame;
  if (!readConnection(call, &connection) || !call.at(1, "frame").bytes(&frame)) return nullptr;
  Session& session = box.engine().session();
  const size_t most = session.requestBytesMax();
  if (frame.size() < protocol::REQUEST_HEADER_BYTES || frame.size() > most) {
    const std::string message =
        "A frame has " + std::to_string(protocol::REQUEST_HEADER_BYTES) + " to " + std::to_string(most) + " bytes";
    napi_throw_range_error(call.env(), nullptr, message.c_str());
    return nullptr;
  }
  box.wake();
  return makeNumber(call.env(), session.request(connection, std::string(frame)));
}

// ---- feeds of channels ----------------------------------------------------------------------------------------------

template <auto Method>
napi_value sources(const Call& call, WorkerBox& box) {
  box.wake();
  return invoke(call, box.engine().session().channels().sources(), Method);
}

napi_value showServing(const Call& call, WorkerBox& box) {
  bool isShown = false;
  if (!isByHand(call, box) || !call.at(0, "isServing").boolean(&isShown)) return nullptr;
  box.engine().showConnections(isShown);
  return makeNumber(call.env(), box.worker().store().workerIndex());
}

// ---- news -----------------------------------------------------------------------------------------------------------

napi_value takeNews(const Call& call, WorkerBox& box) {
  box.newsAreTaken();
  if (!box.engine().tellsNews()) return nullptr;
  const News news = box.engine().takeNews();
  // The I/O thread announces the remaining news in its next round, so JavaScript can do other work in between.
  if (box.engine().session().hasControl()) box.wake();
  return makeRecord(call.env(), "ended, frames, ahead, dials", news.ended, news.frames, news.ahead, news.dials);
}

napi_value gateScripts(const Call& call, WorkerBox& box) {
  std::string_view member;
  auto& node = box.engine().session().redis().node();
  if (call.at(0, "withoutScripts").bytes(&member) && call.at(1, "isForAll").boolean(&node.hasScriptsForAll))
    node.withoutScripts = member;
  return nullptr;
}

napi_value waiting(const Call& call, WorkerBox& box) {
  return makeValue(call.env(), box.engine().session().waiting());
}

napi_value takeTraffic(const Call& call, WorkerBox& box) {
  constexpr size_t CLIENTS_MAX = 64;
  // Making the result takes longer than the I/O thread should wait.
  std::unique_lock<EngineLock> hold(box.lock());
  Session& session = box.engine().session();
  const std::vector<Busy> clients = session.takeBusiest(CLIENTS_MAX);
  const uint64_t requests = session.keySample().seen();
  const std::vector<SampledKey> keys = session.keySample().take();
  std::vector<double> valueBytes(keys.size());
  for (size_t i = 0; i < keys.size(); i++) {
    if (!keys[i].isOwn && !keys[i].key.empty()) valueBytes[i] = inspect(box.worker().store(), keys[i].key).valueBytes;
  }
  hold.unlock();
  return makeRecord(call.env(), "clients, requests, keys, valueBytes", clients, requests, keys, valueBytes);
}

}  // namespace

std::vector<Method> connectionMethods() {
  return {
      {"serve", unlocked<serve>},
      {"listen", locked<loop<&Loop::listen>>},
      {"enableScripts", locked<enableScripts>},
      {"serveRedis", locked<serveRedis>},
      {"listenRedis", locked<loop<&Loop::listenRedis>>},
      {"listenRedisCluster", locked<loop<&Loop::listenRedisCluster>>},
      {"listClusterPorts", locked<listClusterPorts>},
      {"stopListening", locked<loop<&Loop::stopListening>>},
      {"adopt", locked<adopt>},
      {"address", locked<address>},
      {"redisName", locked<redisName>},
      {"tls", locked<tls>},
      {"takeRefusals", locked<takeRefusals>},
      {"connect", locked<connect>},
      {"connectRedis", locked<accept<Speaks::REDIS>>},
      {"connectSibling", locked<accept<Speaks::FEED>>},
      {"receive", locked<byHand<&Engine::receive>>},
      {"lost", locked<byHand<&Engine::lost>>},
      {"tick", locked<byHand<&Engine::tick>>},
      {"deliver", locked<deliver>},
      {"greet", locked<greet>},
      {"login", locked<login>},
      {"respond", locked<tell<&Engine::respond>>},
      {"publishSlots", locked<tell<&Engine::publishSlots>>},
      {"subscribe", locked<tell<&Engine::subscribe>>},
      {"finish", locked<tell<&Engine::finish>>},
      {"hangUp", locked<tell<&Engine::hangUp>>},
      {"dismissClients", locked<tell<&Engine::dismissClients>>},
      {"sayFarewell", locked<tell<&Engine::sayFarewell>>},
      {"linkUp", locked<tell<&Engine::linkUp>>},
      {"forwardUp", locked<session<&Session::forwardUp>>},
      {"setFailoverMs", locked<session<&Session::setFailoverMs>>},
      {"setThrottling", locked<session<&Session::setThrottling>>},
      {"gateScripts", locked<gateScripts>},
      {"forward", locked<session<&Session::forward>>},
      {"relay", locked<session<&Session::relay>>},
      {"listSources", locked<sources<&Sources::list>>},
      {"feedUp", locked<session<&Session::feedUp>>},
      {"feedFailed", locked<sources<&Sources::dialFailed>>},
      {"dialSibling", locked<loop<&Loop::dialSibling>>},
      {"showServing", locked<showServing>},
      {"request", locked<request>},
      {"waiting", locked<waiting>},
      {"takeNews", locked<takeNews>},
      {"connections", locked<engine<&Engine::counts>>},
      {"takeTraffic", unlocked<takeTraffic>},
  };
}

}  // namespace henge
