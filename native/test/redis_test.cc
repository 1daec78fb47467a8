// What the Redis port promises about users' rights, and about commands that change several keys at once.
#include <sys/wait.h>
#include <unistd.h>

#include <set>

#include "../commands/redis/databases.h"
#include "../protocol/peer/tasks.h"
#include "support/redis_client.h"

namespace {

using namespace mesh;
constexpr uint8_t READ = protocol::UserRole::READ;
constexpr uint8_t WRITE = protocol::UserRole::WRITE;

// ---- rights ----

// A valid use of every command that touches data. S and T stand for keys of strings, H for that of a hash, Z for
// that of a sorted set, and E and F for sets. The list does not rely on what the table says about keys and roles.
const Texts ON_KEYS = split(
    "get S;set S v;set S v get;set S v ifeq secret;set S v nx px 9000;setnx S v;setex S 9 v;psetex S 9000 v;getset S v;"
    "getdel S;getex S ex 9;mget S T;mset S v T v;msetnx S v T v;append S v;strlen S;getrange S 0 -1;substr S 0 -1;"
    "setrange S 0 v;incr S;decr S;incrby S 1;decrby S 1;incrbyfloat S 1;delex S ifne v;del S T;unlink S T;exists S T;"
    "touch S T;type S;expire S 9;pexpire S 9000;expireat S 9;pexpireat S 9;ttl S;pttl S;expiretime S;pexpiretime S;"
    "persist S;rename S T;renamenx S T;copy S T replace;copy S T db 5;move S 5;hset H f v;hmset H f v;hsetnx H g v;"
    "hget H f;hmget H f;hgetall H;hkeys H;hvals H;hdel H f;hexists H f;hlen H;hstrlen H f;hincrby H n 1;"
    "sadd E m;srem E secret;sismember E secret;smismember E secret;scard E;smembers E;spop E;srandmember E;sscan E 0;"
    "smove E F secret;sunion E F;sinter E F;sdiff E F;"
    "sintercard 2 E F limit 1;sunionstore T E F;sinterstore T E F;sdiffstore T E F;"
    "zadd Z 2 m;zincrby Z 1 m;zrem Z secret;zscore Z secret;zmscore Z secret m;zcard Z;zcount Z 0 9;zlexcount Z - +;"
    "zrank Z secret;zrevrank Z secret;zrange Z 0 -1;zrevrange Z 0 -1;zrangebyscore Z 0 9;zrevrangebyscore Z 9 0;"
    "zrangebylex Z - +;zrevrangebylex Z + -;zremrangebyrank Z 0 -1;zremrangebyscore Z 0 9;zremrangebylex Z - +;"
    "zpopmin Z 9;zpopmax Z 9;zscan Z 0;"
    "hincrbyfloat H n 1;hscan H 0;watch S T;memory usage S;memory usage H samples 0",
    ';');
const Texts ON_CHANNELS =
    split("publish S v;spublish S v;subscribe S T;psubscribe S* T*;ssubscribe S;pubsub numsub S T", ';');
const Texts WALKS = split("scan 0 count 99;keys *;dbsize;randomkey;flushdb;flushall;info", ';');
const Texts WITHOUT_DATA = split(
    "multi;exec;discard;unwatch;ping;echo v;select 0;hello 2;auth nobody v;client list;acl whoami;time;role;command;"
    "config get *;reset;quit;unsubscribe;punsubscribe;sunsubscribe;slowlog len;cluster slots;readonly;readwrite;"
    "asking",
    ';');
// The tests below run the other samples within scripts.
const Texts ON_SCRIPTS = split("eval;eval_ro;evalsha;evalsha_ro;script", ';');

// Two nodes with users. Every key has the value `secret`.
struct Guarded : Mesh {
  Guarded() : Mesh({2}) {
    host(1).engine.session().redis().node().settings.needsUser = true;
    const auto rights = [](uint8_t roles, const char* prefix) {
      return std::make_shared<const Rights>(Rights{roles, {prefix}});
    };
    host(1).users = {{"root", nullptr},           {"app", rights(READ | WRITE, "app:")},
                     {"reader", rights(READ, "")}, {"writer", rights(WRITE, "")},
                     {"nobody's", rights(protocol::UserRole::ADMIN, "")}, {"binary", rights(READ | WRITE, "\xff")}};
  }

  // Calls visit(ask) for each database and way of sending. ask(user, command) runs a command on fresh data with a new
  // connection, and notes in `served` and `written` what the stores did for it.
  using Ask = std::function<std::string(const std::string& user, const std::string& command)>;
  void eachWay(const std::function<void(const Ask&)>& visit) {
    for (const std::string select : {"SELECT 0", "SELECT 3"}) {
      for (const bool isInMulti : {false, true}) {
        visit([&](const std::string& user, const std::string& command) {
          RedisClient root(*this);
          root.ask("AUTH root v; " + select + "; " + FILL);
          RedisClient client(*this);
          if (!user.empty()) CHECK_TEXT(client.ask(joined({"AUTH ", user, " v; ", select})), "+OK; +OK");
          const uint64_t before[] = {total(&Counters::requests), writes()};
          std::string replies = client.ask(isInMulti ? "MULTI; " + command + "; EXEC" : command);
          served = total(&Counters::requests) - before[0];
          written = writes() - before[1];
          for (const int32_t connection : {root.connection, client.connection}) {
            host(1).engine.lost(connection);
            host(1).sockets.erase(connection);
          }
          return replies;
        });
      }
    }
  }

  const std::string FILL = "MSET app:S secret app:T secret top:S secret top:T secret; HSET top:H f secret; "
                           "HSET app:H f secret; ZADD top:Z 1 secret; ZADD app:Z 1 secret; "
                           "SADD top:E secret; SADD app:E secret; SADD top:F secret; SADD app:F secret";
  uint64_t served = 0;
  uint64_t written = 0;
};

// Puts keys with the prefix app: into a command, and the prefix top: at the key with this number. Empty: there is none.
std::string withKeys(const std::string& sample, int foreign = -1) {
  std::string command;
  int keys = 0;
  for (const char character : sample) {
    if (isupper(character)) command += keys++ == foreign ? "top:" : "app:";
    command += character;
  }
  return foreign < keys ? command : "";
}

TEST("the tests of rights know every command of the table") {
  std::set<std::string> known;
  for (const Texts* samples : {&ON_KEYS, &ON_CHANNELS, &WALKS, &WITHOUT_DATA, &ON_SCRIPTS}) {
    for (const std::string& sample : *samples) known.insert(split(sample, ' ')[0]);
  }
  for (const redis::Command& command : redis::commands()) {
    const std::string name(command.name);
    CHECK_TEXT(command.isForNodes() || known.count(name) == 1 ? "" : name, "");
  }
}

TEST("no command reaches a key outside the user's prefixes") {
  Guarded mesh;
  mesh.eachWay([&](const Guarded::Ask& ask) {
    for (const std::string& sample : ON_KEYS) {
      const std::string allowed = ask("app", withKeys(sample));
      const bool mayNotRun = contains(allowed, "CROSSSLOT") || contains(allowed, "WATCH inside MULTI");
      CHECK_TEXT(!contains(allowed, "NOPERM") && (mesh.served > 0 || mayNotRun) ? "" : sample, "");
      for (int foreign = 0; !withKeys(sample, foreign).empty(); foreign++) {
        const bool isRefused = contains(ask("app", withKeys(sample, foreign)), "-NOPERM");
        CHECK_TEXT(isRefused && mesh.served == 0 ? "" : sample, "");
      }
    }
  });
}

TEST("no command reaches a channel outside the user's prefixes or roles") {
  Guarded mesh;
  mesh.eachWay([&](const Guarded::Ask& ask) {
    for (const std::string& sample : ON_CHANNELS) {
      CHECK_TEXT(contains(ask("app", withKeys(sample)), "NOPERM") ? sample : "", "");
      for (int foreign = 0; !withKeys(sample, foreign).empty(); foreign++)
        CHECK_TEXT(contains(ask("app", withKeys(sample, foreign)), "NOPERM") ? "" : sample, "");
      const char* lacking = contains(sample, "publish") ? "reader" : "writer";
      CHECK_TEXT(contains(ask(lacking, withKeys(sample)), "NOPERM") ? "" : sample, "");
    }
  });
}

TEST("a reader writes nothing, a writer reads nothing, and a user without either role or a login does nothing") {
  Guarded mesh;
  mesh.eachWay([&](const Guarded::Ask& ask) {
    for (const Texts* samples : {&ON_KEYS, &WALKS, &WITHOUT_DATA}) {
      for (const std::string& sample : *samples) {
        const std::string command = withKeys(sample);
        ask("reader", command);
        CHECK_TEXT(mesh.written == 0 ? "" : sample, "");
        const std::string replies = ask("writer", command);
        CHECK_TEXT(contains(replies, "secret") || contains(replies, "top:") ? sample : "", "");
        for (const char* user : {"nobody's", ""}) {
          ask(user, command);
          CHECK_TEXT(mesh.served == 0 ? "" : sample, "");
        }
      }
    }
    CHECK(contains(ask("writer", "set app:S v ifeq secret"), "-NOPERM"));
    CHECK(contains(ask("reader", "get app:S"), "secret"));
    CHECK(contains(ask("writer", "del app:S"), ":1"));
  });
}

TEST("a script has the prefixes and the roles of its user, for every command") {
  Guarded mesh;
  mesh.enableScripts();
  const std::string eval = "eval return(redis.pcall(unpack(ARGV))) 1 ";
  mesh.eachWay([&](const Guarded::Ask& ask) {
    for (const Texts* samples : {&ON_KEYS, &ON_CHANNELS, &WALKS}) {
      for (const std::string& sample : *samples) {
        // The declared key is the user's own, and has the slot of the foreign one.
        const std::string key = contains(sample, "H") ? "H" : "S";
        const std::string foreign = withKeys(sample, 0).empty() ? sample : withKeys(sample, 0);
        const std::string refusal = ask("app", joined({eval, "app:{top:", key, "} ", foreign}));
        const bool isRefused = contains(refusal, "-ERR") || contains(refusal, "-UNSUPPORTED");
        CHECK_TEXT(isRefused && !contains(refusal, "secret") && mesh.written == 0 ? "" : sample, "");
        const std::string own = joined({eval, "app:", key, " ", withKeys(sample)});
        ask("reader", own);
        CHECK_TEXT(mesh.written == 0 && !contains(ask("writer", own), "secret") ? "" : sample, "");
      }
    }
    CHECK(contains(ask("app", eval + "app:S get app:S"), "secret"));
    CHECK(contains(ask("app", eval + "top:S ping"), "-NOPERM") && contains(ask("app", "script flush"), "-NOPERM"));
    CHECK(contains(ask("nobody's", eval + "app:S ping"), "-NOPERM"));
  });
}

TEST("walks show and count only the keys of the user's prefixes, and such a user cannot flush") {
  Guarded mesh;
  mesh.eachWay([&](const Guarded::Ask& ask) {
    for (const std::string& walk : WALKS) CHECK(!contains(ask("app", walk), "top:") && mesh.written == 0);
    for (const char* walk : {"keys *", "scan 0 count 99", "randomkey"}) CHECK(contains(ask("app", walk), "app:"));
    for (int i = 0; i < 20; i++) CHECK(contains(ask("app", "randomkey"), "app:"));
    CHECK(contains(ask("app", "dbsize"), ":6") && contains(ask("root", "dbsize"), ":12"));
    CHECK(contains(ask("app", "info keyspace"), "db0:keys=6,"));
    CHECK(contains(ask("app", "flushall"), "-NOPERM"));
  });
}

TEST("a key cannot pass for one of another database") {
  Guarded mesh;
  RedisClient client(mesh);
  client.ask("AUTH root v; SELECT 3; SET top:S secret; SELECT 0; AUTH binary v");
  const std::string forged = redis::prefixOf(3) + "top:S";
  CHECK_TEXT(client.call({"GET", forged}), "(nil)");
  CHECK_TEXT(client.call({"MGET", forged}), "[(nil)]");
  CHECK_TEXT(client.call({"SET", forged, "mine"}), "+OK");
  CHECK_TEXT(client.ask("KEYS *"), "[" + forged + "]");
  CHECK_TEXT(client.ask("AUTH root v; SELECT 3; GET top:S"), "+OK; +OK; secret");
}

TEST("commands behind a login run with its rights, and a failed login or a reset gives none") {
  Guarded mesh;
  RedisClient client(mesh);
  client.send(commandsOf("AUTH root v; SET top:S secret; AUTH app v; GET top:S; AUTH unknown v; GET top:S; "
                         "MULTI; AUTH root v; EXEC; GET top:S; RESET; GET top:S"));
  std::string codes;
  for (const std::string& reply : client.replies()) codes += split(reply, ' ')[0];
  CHECK_TEXT(codes, "+OK+OK+OK-NOPERM-WRONGPASS-NOPERM+OK-ERR-EXECABORT-NOPERM+RESET-NOAUTH");
}

TEST("no client can send the commands or the frames of nodes") {
  Mesh mesh;
  RedisClient client(mesh);
  for (const char* command : {".watch k", ".dump k", ".copy k l 1", ".clear -1 0 0", ".scan 0 9 0 keys * string k"}) {
    CHECK(contains(client.ask(command), "-ERR unknown command"));
    CHECK(contains(client.ask("MULTI; " + std::string(command) + "; EXEC"), "-EXECABORT"));
  }
  const int32_t connection = wire::greeted(mesh.host(1).engine, wire::hello(), protocol::Role::CLIENT);
  Socket& socket = mesh.host(1).sockets[connection];
  std::string task;
  std::string batch = wire::bytesOf(uint16_t{0});
  redis::appendWords(&task, {".clear", "-1", "0", "0"});
  redis::appendWord(&batch, task);
  appendTasks(&socket.input, 7, 0, batch);
  mesh.carry();
  wire::onlyOf(wire::parseResponses(socket.output), Status::REFUSED, 7);
  CHECK(mesh.total(&Counters::requests) == 0);
}

// ---- commits ----

// MSET of keys 0 to count - 1 in slot 0. A value is its mark, repeated.
Texts msetOf(Mesh& mesh, uint32_t count, char mark, const std::function<size_t()>& bytes) {
  const std::string tag = mesh.key(0);
  Texts words{"MSET"};
  for (uint32_t i = 0; i < count; i++) words.insert(words.end(), {tag + std::to_string(i), std::string(bytes(), mark)});
  return words;
}

// What a node's store has under a key of database 0, as a leader or as a replica.
std::string storedAt(Host& host, const std::string& key) {
  static std::string out(VALUE_BYTES_MAX, 0);
  Operation operation = check::operation(protocol::Opcode::GET, key, {}, ReadLevel::DEGRADED);
  host.worker->prepare(&operation, 1);
  const OperationResult result = host.worker->execute(operation, out.data());
  CHECK(result.status == Status::OK || result.status == Status::NOT_FOUND);
  return result.status == Status::OK ? out.substr(0, result.valueBytes) : "(nil)";
}

void fill(RedisClient& client) {
  for (int i = 0; i < 500; i++) client.call({"SET", "filler" + std::to_string(i), std::string(20'000, 'f')});
}

TEST("in full memory a commit of values of any size writes all of them or none") {
  Mesh mesh;
  RedisClient client(mesh);
  fill(client);
  check::Random random;
  uint32_t refused = 0;
  for (char mark = '0'; mark < '0' + 30; mark++) {
    const bool isHuge = mark % 10 == 0;
    const uint32_t bytesMax = std::array<uint32_t, 3>{100, 20'000, VALUE_BYTES_MAX}[random.below(3)];
    const uint32_t count = 2 + random.below(std::min<uint32_t>(1'023, (3 << 20) / bytesMax));
    const Texts words = isHuge ? msetOf(mesh, 900, mark, [] { return 9'000; })
                               : msetOf(mesh, count, mark, [&] { return 1 + random.below(bytesMax); });
    const std::string reply = client.call(words);
    CHECK(reply == "+OK" || (isHuge && beginsWith(reply, "-OOM")));
    if (reply != "+OK") refused++;
    for (size_t i = 1; i < words.size(); i += 2) {
      const std::string value = storedAt(mesh.host(1), words[i]);
      CHECK(reply == "+OK" ? value == words[i + 1] : value[0] != mark);
    }
    mesh.audit();
  }
  CHECK(refused == 3);
}

TEST("a commit that is larger than the memory evicts nothing") {
  Mesh mesh;
  RedisClient client(mesh);
  fill(client);
  const uint64_t items = mesh.host(1).memory.stats().items;
  CHECK(beginsWith(client.call(msetOf(mesh, 100, 'v', [] { return 120'000; })), "-OOM"));
  CHECK(mesh.host(1).memory.stats().items == items);
}

TEST("the fragments of a commit's first value stay safe from eviction when another worker takes the second's room") {
  Mesh mesh;
  Store& store = mesh.host(1).worker->store();
  const std::string value(VALUE_BYTES_MAX, 'v');
  Chain first;
  Chain second;
  CHECK(store.writer().stage({1, 0}, "first", value, true, &first));
  RedisClient other(mesh, mesh.addWorker(1));
  fill(other);
  CHECK(!store.writer().stageSecured({2, 0}, "second", std::string(4 << 20, 'w'), &second));
  fill(other);
  fill(other);
  size_t bytes = first.inlineBytes;
  for (uint32_t at = first.first; at != 0; at = fragmentAt(store.view(), at)->next) {
    CHECK(audit::isFragment(store.view(), at) && placeOfFragment(store.view(), at).hash == 1);
    bytes += Word::payload(fragmentAt(store.view(), at)->word);
  }
  CHECK(bytes == strlen("first") + value.size());
  store.writer().endStaging(first, false);
}

TEST("one commit writes, deletes, copies and gives a new expiry to large values, also on the replica") {
  Mesh mesh({2, 2, WriteLevel::ALL});
  RedisClient client(mesh, 2);
  const std::string k = mesh.key(0);
  const std::string large = check::valueOf(1, VALUE_BYTES_MAX);
  CHECK_TEXT(client.call({"MSET", k + "a", large, k + "b", large, k + "c", large}), "+OK");
  client.ask("MULTI; COPY " + k + "a " + k + "d; DEL " + k + "b; PEXPIRE " + k + "a 500; SETRANGE " + k + "c 0 x");
  CHECK_TEXT(client.ask("EXEC"), "[:1,:1,:1,:131072]");
  for (uint16_t node = 1; node <= 2; node++) {
    Host& host = mesh.host(node);
    CHECK(storedAt(host, k + "a") == large && storedAt(host, k + "b") == "(nil)");
    CHECK(storedAt(host, k + "c") == "x" + large.substr(1) && storedAt(host, k + "d") == large);
  }
  mesh.pass(600);
  CHECK(storedAt(mesh.host(1), k + "a") == "(nil)" && storedAt(mesh.host(2), k + "a") == "(nil)");
  mesh.audit();
}

TEST("replicas confirm every write of a commit, even of one with more writes than a link carries at once") {
  Mesh mesh({3, 3, WriteLevel::ALL});
  RedisClient client(mesh);
  CHECK(mesh.host(1).memory.view().ringEntries < Commits::KEYS_MAX);
  const Texts words = msetOf(mesh, Commits::KEYS_MAX, 'v', [] { return 10; });
  mesh.link(1, 3).holdsRequests = true;
  CHECK_TEXT(client.call(words), "");
  mesh.link(1, 3).holdsRequests = false;
  mesh.pass(500);
  CHECK_TEXT(client.heard(), "+OK");
  for (size_t i = 1; i < words.size(); i += 2)
    CHECK(storedAt(mesh.host(2), words[i]) == words[i + 1] && storedAt(mesh.host(3), words[i]) == words[i + 1]);
}

TEST("a commit that no replica confirms says that it may have been applied, and is not repeated") {
  Mesh mesh({2, 2, WriteLevel::QUORUM});
  RedisClient client(mesh);
  const std::string k = mesh.key(0);
  mesh.link(1, 2).holdsResponses = true;
  client.ask("MULTI; APPEND " + k + "a x; APPEND " + k + "b x; EXEC");
  mesh.pass(6'000);
  CHECK_TEXT(client.heard(), "-ERR Too few replicas confirmed the write; the command may have been applied");
  CHECK_TEXT(client.ask("MGET " + k + "a " + k + "b"), "[x,x]");
}

TEST("a commit changes nothing if another worker has changed a key that it read") {
  Mesh mesh;
  RedisClient other(mesh, mesh.addWorker(1));
  Worker& worker = *mesh.host(1).worker;
  const std::string read = mesh.key(0, "read");
  const std::string absent = mesh.key(0, "absent");
  const std::string written = mesh.key(0, "written");
  const std::string unread = "SET " + mesh.key(0, "unread") + " 1";
  for (const std::string& change :
       {"SET " + read + " 1", "DEL " + read, "EXPIRE " + read + " 9", "SET " + absent + " 1", unread}) {
    other.ask(joined({"SET ", read, " 1; DEL ", absent}));
    Budget budget(monotonicNs);
    redis::Transaction keys(worker, 0, budget);
    keys.put(written, {redis::Type::STRING, 0, 0, false, std::string(100'000, 'v'), 0});
    CHECK(keys.load(read).bytes == "1" && !keys.peek(absent).exists());
    other.ask(change);
    std::vector<Change> changes = keys.changes();
    CHECK(worker.commits().commit(&changes) == (change == unread ? Status::OK : Status::VERSION_MISMATCH));
    CHECK_TEXT(other.ask("STRLEN " + written), change == unread ? ":100000" : ":0");
    mesh.audit();
  }
}

// Reads three keys, and fills them with one new character, as often as it takes. False: what the commit had read was
// not all of one character. The store may evict any of the keys.
bool rewrite(Worker& worker, const std::string& tag, check::Random& random) {
  const std::string keys[] = {tag + "a", tag + "b", tag + "c"};
  for (;;) {
    worker.beginTimeSlice();
    Budget budget(monotonicNs);
    redis::Transaction transaction(worker, 0, budget);
    std::set<char> marks;
    for (const std::string& key : keys) {
      const std::string& bytes = transaction.load(key).bytes;
      if (!bytes.empty() && bytes != std::string(bytes.size(), bytes[0])) return false;
      if (!bytes.empty()) marks.insert(bytes[0]);
    }
    const auto mark = static_cast<char>(random.word());
    for (const std::string& key : keys)
      transaction.put(key, {redis::Type::STRING, 0, 0, false, std::string(1 + random.below(VALUE_BYTES_MAX), mark), 0});
    if (transaction.status() != Status::OK) continue;
    std::vector<Change> changes = transaction.changes();
    if (worker.commits().commit(&changes) == Status::OK) return marks.size() <= 1;
  }
}

TEST("two processes that commit the same large values in full memory never read a part of a commit") {
  Mesh mesh;
  RedisClient client(mesh);
  fill(client);
  const auto work = [&](Worker& worker, uint64_t seed) {
    check::Random random(seed);
    bool isSound = true;
    for (int i = 0; i < 500 && isSound; i++) isSound = rewrite(worker, mesh.key(0), random);
    return isSound;
  };
  const pid_t child = fork();
  if (child == 0) {
    Failure failure;
    const std::unique_ptr<Memory> memory = Memory::attach(mesh.host(1).memory.path(), &failure);
    const bool isSound = memory != nullptr && work(*check::openWorker(*memory), check::seed() + 1);
    _exit(isSound ? 0 : 1);
  }
  const bool isSound = work(*mesh.host(1).worker, check::seed());
  int status = -1;
  CHECK(waitpid(child, &status, 0) == child && status == 0 && isSound);
  mesh.audit();
}

TEST("EXEC runs nothing after another worker has written a watched key, even one that is absent again") {
  Mesh mesh;
  RedisClient client(mesh);
  RedisClient other(mesh, mesh.addWorker(1));
  for (const char* change : {"SET {k} 1", "DEL {k}", "SET {k} 1; DEL {k}"}) {
    client.ask("WATCH {k}; MULTI; SET {k}copy 1");
    other.ask(change);
    CHECK_TEXT(client.ask("EXEC; EXISTS {k}copy"), "(nil); :0");
  }
  CHECK_TEXT(client.ask("WATCH {k}; MULTI; SET {k}copy 1; EXEC"), "+OK; +OK; +QUEUED; [+OK]");
}

TEST("EXEC runs if a watched key has stayed absent, whatever was deleted or forgotten") {
  Mesh mesh;
  RedisClient client(mesh);
  RedisClient other(mesh, mesh.addWorker(1));
  client.ask("WATCH {k}deleted {k}untouched; MULTI; SET {k} 1");
  other.ask("DEL {k}deleted");
  for (int i = 0; i < 2'000; i++) other.ask("SET {k}" + std::to_string(i) + " 1 PX 1");
  mesh.pass(10);
  for (int i = 0; i < 2'000; i++) other.ask("GET {k}" + std::to_string(i));
  CHECK_TEXT(client.ask("EXEC"), "[+OK]");
}

TEST("a transaction that does not run leaves the connection in its database") {
  Mesh mesh;
  RedisClient client(mesh);
  RedisClient other(mesh);
  client.ask("SET home 1; WATCH {k}; MULTI; SELECT 1; SET {k} 1");
  other.ask("SET {k} 2");
  CHECK_TEXT(client.ask("EXEC; GET home"), "(nil); 1");
  client.ask("WATCH " + mesh.key(0) + "; MULTI; SELECT 1; SET " + mesh.key(1) + " 1");
  CHECK(beginsWith(client.ask("EXEC"), "-CROSSSLOT"));
  CHECK_TEXT(client.ask("GET home"), "1");
  client.ask("WATCH {k}; MULTI; SELECT 1; SET {k} 3");
  CHECK_TEXT(client.ask("EXEC; GET home; GET {k}"), "[+OK,+OK]; (nil); 3");
}

}  // namespace

TEST_MAIN
