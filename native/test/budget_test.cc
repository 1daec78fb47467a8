// The cost of one client to the others: the work of a quantum and the memory of a connection, for every command at its
// largest allowed input. The engines' own counts are compared with what the allocator sees.
#include <set>

#include "../commands/redis/databases.h"
#include "../commands/redis/pattern.h"
#include "../commands/redis/sorted_set_value.h"
#include "support/measured.h"

namespace {

using namespace mesh;

constexpr size_t WORDS_MAX = 1024 * 1024;
constexpr size_t QUEUED_MAX = 65'536;

// ---- every command ----

// The largest use of each command. S is the longest key with the largest string, H that with the fullest hash, and T
// another such key. V is the largest value, P the longest pattern, F the longest number, and C the longest name. N is
// a new short key each time, and L a new long one. The words behind | are repeated as often as a command allows.
// Z is the longest key with the fullest sorted set, and E that with the fullest set. These are flat for their keys.
// A and B are the keys of paged sets.
const Texts LARGEST = split(
    "get S;set S V | ifeq V;set S V | xx;setnx T V;setex S 9 V;psetex S 9000 V;getset S V;getdel S;getex S | persist;"
    "mget | N;mget | S;mset | N v;mset | S V;msetnx | L v;append T V;strlen S;getrange S 0 -1;substr S 0 -1;"
    "setrange T 0 V;incr T;decr T;incrby T 1;decrby T 1;incrbyfloat T F;delex S ifeq V;del | L;unlink | S;exists | k;"
    "touch | L;type S;expire S 9 | nx;pexpire S 9000 | V;expireat S 9 | V;pexpireat S 9 | V;ttl S;pttl S;expiretime S;"
    "pexpiretime S;persist S;rename S T;renamenx S L;copy S T | replace;move S 5;scan 0 | match P;keys P;dbsize;"
    "randomkey;flushdb | V;flushall | V;hset H | 1 v;hmset T | f V;hsetnx H 1 V;hget H V;hmget H | x;hgetall H;hkeys H;"
    "hvals H;hdel H | V;hexists H V;hlen H;hstrlen H V;hincrby H 1 1;hincrbyfloat T V F;hscan H 0 | match P;multi;exec;"
    "zadd Z | 0.1 1;zadd T | 1 L;zadd Z xx | 1 N;zadd Z | ch;zincrby Z V V;zrem Z | N;zscore Z V;zmscore Z | x;zcard Z;"
    "zcount Z V V;zlexcount Z - +;zrank Z V;zrevrank Z 1 withscore;zrange Z 0 -1 | withscores;zrevrange Z 0 -1;"
    "zrangebyscore Z 0 inf withscores;zrevrangebyscore Z inf 0;zrangebylex Z - +;zrevrangebylex Z + -;zpopmin Z 8192;"
    "zpopmax Z 8191;zremrangebyrank Z 1 -1;zremrangebyscore Z 0 inf;zremrangebylex Z - +;zscan Z 0 match P;"
    "sadd E | 1;sadd A | 1;srem E | V;srem A | x;sismember E V;smismember E | x;smismember A | N;scard E;smembers E;"
    "smembers A;spop E 8191;spop A 4000;srandmember E -900000;srandmember A 9000;smove E T 1;sunion E E;sunion A B;"
    "sinter A B;sinter | L;sintercard 2 A B;sdiff A B E;sunionstore T A B;sinterstore T A B;sdiffstore T A E;"
    "sscan E 0 match P;sscan A 0 count 99999;"
    "discard;watch | k;watch | L;unwatch;ping V;echo V;quit | V;reset;select V;hello 3 | setname C;auth V V;"
    "client setname C;client list id | 1;acl whoami;time;role;info | x;command info | get;command docs | V;"
    "config get | P;publish S V;spublish S V;subscribe | N;subscribe | L;psubscribe | P;ssubscribe | k;unsubscribe | N;"
    "punsubscribe | V;sunsubscribe | L;pubsub numsub | N;pubsub channels P;memory usage H | samples 0;"
    "slowlog get -1;slowlog get | V;eval return 1 S | V;eval_ro return 0 | x;evalsha V 0;evalsha_ro k 9 | L;"
    "script exists | k;cluster keyslot V;readonly;readwrite;asking",
    ';');

class Samples {
 public:
  explicit Samples(Measured& mesh) : mesh_(mesh) {
    for (size_t i = 0; i < redis::FLAT_MEMBERS_MAX; i++) hash_.insert(hash_.end(), {std::to_string(i), "1"});
    for (size_t i = 0; i < redis::FLAT_MEMBERS_MAX; i++) set_.insert(set_.end(), {"0.1", std::to_string(i)});
  }

  // Writing the hash takes long, so it stays unless it was evicted.
  void fill(RedisClient& client) {
    client.send(commandOf({"DEL", wordOf("T")}) + commandOf({"SET", wordOf("S"), wordOf("V")}));
    CHECK(contains(client.heard(), "+OK"));
    if (client.call({"HLEN", wordOf("H")}) != ":8192") CHECK_TEXT(client.call(hash_), ":8192");
    if (client.call({"ZCARD", wordOf("Z")}) != ":8192") CHECK(client.call(set_)[0] == ':');
    for (const char* mark : {"E", "A", "B"}) {
      if (client.call({"SCARD", wordOf(mark)}) == ":8192") continue;
      Texts words{"SADD", wordOf(mark)};
      for (size_t i = 0; i < redis::FLAT_MEMBERS_MAX; i++) words.push_back(std::to_string(i));
      CHECK(client.call(words)[0] == ':');
    }
  }

  std::string bytesOf(const std::string& sample) {
    constexpr size_t BYTES_MAX = redis::COMMAND_BYTES_MAX - 16;  // without the number of words
    const Texts parts = split(sample, '|');
    std::string bytes;
    size_t words = 0;
    for (size_t part = 0; part < parts.size(); part++) {
      const Texts marks = split(parts[part].substr(part), ' ');
      const bool isNew = contains(parts[part], "N") || contains(parts[part], "L");
      std::string more;
      do {
        if (isNew || more.empty()) more = bulksOf(marks);
        if (words + marks.size() > WORDS_MAX || bytes.size() + more.size() > BYTES_MAX) break;
        bytes += more;
        words += marks.size();
      } while (part > 0);
    }
    lastWords = words;
    return "*" + std::to_string(words) + "\r\n" + bytes;
  }

  size_t lastWords = 0;

 private:
  std::string bulksOf(const Texts& marks) {
    std::string bytes;
    for (const std::string& mark : marks) {
      const std::string word = wordOf(mark);
      bytes.append("$").append(std::to_string(word.size())).append("\r\n").append(word).append("\r\n");
    }
    return bytes;
  }
  static std::string longest(std::string key) { return std::move(key.append(redis::KEY_BYTES_MAX - key.size(), 'a')); }
  std::string wordOf(const std::string& mark) {
    if (mark == "N") return std::to_string(made_++);
    if (mark == "L") return longest(std::to_string(made_++));
    if (mark == "S" || mark == "T" || mark == "H" || mark == "Z" || mark == "E") return longest(mesh_.tag + mark);
    if (mark == "A" || mark == "B") return mesh_.tag + mark;
    if (mark == "V") return std::string(VALUE_BYTES_MAX - 16, 'v');
    if (mark == "P") return "*" + std::string(redis::PATTERN_BYTES_MAX - 3, 'a') + "b*";
    if (mark == "C") return std::string(1024, 'c');
    return mark == "F" ? "1e4900" : mark;
  }

  Measured& mesh_;
  size_t made_ = 0;
  Texts hash_{"HSET", wordOf("H")};
  Texts set_{"ZADD", wordOf("Z")};
};

// A quantum may go beyond its budget by one piece that cannot pause: a pass over the command, or its commit.
uint64_t workNsMax(size_t bytes, size_t words) { return 3 * Budget::QUANTUM_NS + bytes + 25 * words; }
// A quantum allocates a few times for each of some thousand keys.
constexpr size_t ROUND_ALLOCATIONS_MAX = 100'000;
// Buffers of the mesh and of the engines, which no client can make grow.
constexpr size_t UNCOUNTED_BYTES_MAX = 12 * MIB;

void checkCosts(Measured& mesh, const std::string& name, uint64_t workNs) {
  const bool isWithin = mesh.workNs <= workNs && mesh.roundAllocations <= ROUND_ALLOCATIONS_MAX &&
                        mesh.heldMax <= EngineLimits().heldBytesMax && mesh.uncountedBytes <= UNCOUNTED_BYTES_MAX;
  if (!isWithin) {
    std::printf("%s: %zu ns of work, %zu allocations, %zu bytes and %zu uncounted\n", name.c_str(), size_t{mesh.workNs},
                mesh.roundAllocations, mesh.heldMax, mesh.uncountedBytes);
  }
  CHECK(isWithin && mesh.host(1).engine.counts().refused + mesh.host(2).engine.counts().refused == 0);
}

void close(Measured& mesh, uint16_t node, RedisClient& client) {
  mesh.host(node).engine.lost(client.connection);
  mesh.host(node).sockets.erase(client.connection);
}

TEST("every command of the table has a sample of its largest input") {
  std::set<std::string> known;
  for (const std::string& sample : LARGEST) known.insert(split(sample, ' ')[0]);
  for (const redis::Command& command : redis::commands()) {
    const std::string name(command.name);
    CHECK_TEXT(command.isForNodes() || known.count(name) == 1 ? "" : name, "");
  }
}

TEST("at its largest input, every command keeps to the budget of each quantum, and all its memory is counted") {
  Measured mesh;
  mesh.enableScripts();
  Samples samples(mesh);
  RedisClient filler(mesh);
  auto node = static_cast<uint16_t>(1 + check::seed() % 2);
  for (const std::string& sample : LARGEST) {
    samples.fill(filler);
    node = node == 1 ? 2 : 1;
    RedisClient client(mesh, node);
    const std::string bytes = samples.bytesOf(sample);
    const std::string reply = mesh.run(client.socket(), bytes);
    CHECK_TEXT(reply.empty() || contains(reply, "32 MiB") || contains(reply, "Protocol error") ? sample : "", "");
    checkCosts(mesh, sample, workNsMax(bytes.size(), samples.lastWords));
    close(mesh, node, client);
    CHECK_TEXT(mesh.held() == 0 ? "" : sample, "");
  }
}

TEST("a round runs few of the endless scripts that many clients send at once") {
  Mesh mesh;
  mesh.enableScripts(5);
  std::vector<int32_t> crowd(30);
  for (int32_t& connection : crowd) connection = RedisClient(mesh).connection;
  const std::string loop = commandOf({"EVAL", "while true do end", "0"});
  for (const int32_t connection : crowd) mesh.host(1).sockets[connection].input = loop;
  mesh.iterate();
  CHECK(mesh.total(&Counters::requests) <= 2);
  mesh.carry();
  CHECK(mesh.total(&Counters::requests) == crowd.size());
}

TEST("the largest transactions take many short quanta, at the leader and through another node") {
  struct Case {
    size_t count;
    std::function<Texts(size_t)> make;
    const char* reply;
  };
  Measured mesh;
  const std::string large = mesh.tag + "large";
  const std::string hash = mesh.tag + "hash";
  RedisClient(mesh).call({"SET", large, std::string(VALUE_BYTES_MAX, 'v')});
  const Case cases[] = {
      {QUEUED_MAX / 8, [](size_t) { return Texts{"COMMAND"}; }, "exceed 64 MiB"},
      {QUEUED_MAX, [](size_t i) { return Texts{"GET", std::to_string(i)}; }, "$-1\r\n$-1\r\n"},
      {QUEUED_MAX, [&](size_t) { return Texts{"INCR", mesh.tag}; }, "\r\n:"},
      {QUEUED_MAX / 64, [](size_t i) { return Texts{i % 2 == 0 ? "PING" : "INFO"}; }, "avg_ttl"},
      {500, [&](size_t) { return Texts{"GETRANGE", large, "0", "-1"}; }, "vvv\r\n"},
      {QUEUED_MAX, [&](size_t) { return Texts{"GET", large}; }, "exceed 64 MiB"},
      {3'000, [&](size_t i) { return Texts{"HSET", hash, std::to_string(i), "v"}; }, "\r\n:"},
  };
  for (const Case& one : cases) {
    const std::string queued = multiOf(one.count, one.make);
    for (uint16_t node = 1; node <= 2; node++) {
      RedisClient client(mesh, node);
      CHECK(contains(mesh.run(client.socket(), queued), "+QUEUED"));
      CHECK_TEXT(contains(mesh.run(client.socket(), "EXEC\r\n"), one.reply) ? "" : one.make(0)[0], "");
      checkCosts(mesh, one.make(0)[0], workNsMax(queued.size(), 0));
      CHECK(mesh.held() == 0);
    }
  }
}

TEST("pipelines of the largest requests of Henge's protocol keep to the budget of each quantum") {
  Measured mesh;
  const std::string key = mesh.tag + std::string(protocol::Limit::KEY_BYTES_MAX - mesh.tag.size(), 'k');
  const std::string value(VALUE_BYTES_MAX, 'v');
  const std::string zero = wire::bytesOf(uint64_t{0});
  const std::string requests[] = {
      wire::set(1, mesh.tag, value.substr(1'000)),
      wire::encode({wire::APPEND, 1, zero, mesh.tag, "v"}),
      wire::get(1, mesh.tag),
      wire::set(1, key, value),
      wire::encode({wire::TOUCH, 1, zero, key}),
      wire::encode({wire::SCAN, 1, zero + wire::bytesOf(uint16_t{1'000}), key}),
      wire::encode({wire::CLEAR, 1, zero + zero, key}),
      wire::encode({wire::DELETE, 1, "", key}),
  };
  constexpr size_t REQUESTS = 100;
  Socket& socket = mesh.host(1).sockets[wire::greeted(mesh.host(1).engine, wire::hello(), protocol::Role::CLIENT)];
  for (const std::string& request : requests) {
    const uint64_t before = mesh.total(&Counters::requests);
    mesh.run(socket, joined(Texts(REQUESTS, request)));
    CHECK(mesh.total(&Counters::requests) == before + REQUESTS && mesh.rounds >= 5);
    checkCosts(mesh, "opcode " + std::to_string(request[4]), 2 * Budget::QUANTUM_NS);
  }
}

TEST("events reach many watchers in several quanta, and those that do not read lose them and stay") {
  constexpr size_t WATCHERS = 2'000;
  Measured mesh;
  Host& host = mesh.host(1);
  host.engine.limit({UINT32_MAX, 0, 8 * MIB});
  std::vector<Socket*> watchers;
  for (size_t i = 0; i < WATCHERS; i++) {
    watchers.push_back(&host.sockets[wire::greeted(host.engine, wire::hello(), protocol::Role::CLIENT)]);
    watchers.back()->input = wire::encode({wire::WATCH, 1, "", "", wire::bytesOf(uint16_t{0})});
  }
  mesh.carry();
  for (size_t i = 1; i < WATCHERS; i++) watchers[i]->room = 0;
  RedisClient writer(mesh);
  constexpr size_t WRITES = 6;
  constexpr size_t KEY_BYTES = 1'500;
  for (size_t i = 0; i < WRITES; i++, mesh.pass(120))
    writer.call({"SET", mesh.tag + std::string(KEY_BYTES, 'k'), "1"});
  CHECK(mesh.workNs < Budget::QUANTUM_NS + KEY_BYTES && host.engine.counts().watchers == WATCHERS);
  CHECK(watchers[0]->output.size() > WRITES * KEY_BYTES && host.engine.counts().heldBytes < 8 * MIB);
}

// ---- patterns ----

// The definition of a match, for patterns without classes and escapes.
bool isMatch(std::string_view pattern, std::string_view text) {
  std::vector<char> ends(text.size() + 1);  // whether the pattern so far matches so many characters
  ends[0] = 1;
  for (const char element : pattern) {
    for (size_t i = 1; element == '*' && i <= text.size(); i++) ends[i] = ends[i] != 0 || ends[i - 1] != 0 ? 1 : 0;
    for (size_t i = text.size() + 1; element != '*' && i-- > 0;)
      ends[i] = i > 0 && ends[i - 1] != 0 && (element == '?' || element == text[i - 1]) ? 1 : 0;
  }
  return ends.back() != 0;
}

TEST("patterns of any length match what they stand for") {
  check::Random random;
  size_t matches = 0;
  for (int round = 0; round < 2'000; round++) {
    std::string text(1 + random.below(round % 20 == 0 ? 1'024 : 140), 'a');
    for (char& character : text) character = random.below(8) == 0 ? 'b' : 'a';
    std::string pattern = text;
    for (uint32_t changes = random.below(8); changes > 0; changes--)
      pattern.replace(random.below(static_cast<uint32_t>(pattern.size())), 1 + random.below(2), 1, "**?b"[changes % 4]);
    CHECK(redis::Pattern(pattern).matches(text) == isMatch(pattern, text));
    if (isMatch(pattern, text)) matches++;
  }
  CHECK(matches > 200 && matches < 1'800);
}

TEST("a walk matches one of the longest keys in a step, and finds all of them") {
  Measured mesh;
  constexpr size_t KEYS = 40;
  RedisClient client(mesh, 2);
  for (size_t i = 0; i < KEYS; i++)
    client.call({"SET", mesh.key(i % 2 * 2) + std::string(65'000, 'a') + "b" + std::to_string(i), "1"});
  const std::string pattern = "*" + std::string(1'020, 'a') + "b*";
  const uint64_t stepsBefore = mesh.host(1).worker->counters().requests;
  const Texts keys = split(client.call({"KEYS", pattern}), ',');
  CHECK(keys.size() == KEYS && std::set<std::string>(keys.begin(), keys.end()).size() == KEYS);
  CHECK(mesh.host(1).worker->counters().requests - stepsBefore >= KEYS);
  CHECK_TEXT(client.ask("DBSIZE"), ":40");
}

}  // namespace

TEST_MAIN
