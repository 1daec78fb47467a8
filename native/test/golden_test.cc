// The golden bytes of docs/internals/protocol.md, with which clients and nodes in any language can be checked. Requests
// must be parsed as described, responses and requests to other nodes must be written exactly like this, and malformed
// frames must get the given status. test/unit/wire/vectors.test.ts reads the same files.
#include <map>

#include "../protocol/peer/requests.h"
#include "../replication/item_record.h"
#include "../store/hash.h"
#include "wire_support.h"

using namespace wire;
using henge::OperationResult;
using henge::Operation;
using henge::OutputFlag::CLOSE;
using henge::protocol::Opcode;
namespace Encoding = henge::protocol::Encoding;
namespace Flag = henge::protocol::RequestFlag;
namespace Hint = henge::protocol::Hint;

namespace {

// The point in a connection's life at which the opcode may be sent.
henge::Gate::Expects expectationOf(uint32_t opcode) {
  if (opcode == static_cast<uint32_t>(Opcode::HELLO)) return henge::Gate::Expects::HELLO;
  if (opcode == static_cast<uint32_t>(Opcode::AUTHENTICATE)) return henge::Gate::Expects::PROOF;
  return henge::Gate::Expects::REQUESTS;
}

// The item "city:3" as nodes send it to each other.
henge::Item cityItem() {
  henge::Item item;
  item.key = "city:3";
  item.value = "Lagos";
  item.slot = henge::slotOf(item.key);
  item.encoding = henge::protocol::Encoding::UTF8;
  item.heat = 0x1234;
  item.expiresAt = 1'700'000'060'000;
  item.version = {7, uint64_t{1'700'000'000'000} << 16 | 1, 2};
  return item;
}

// The encoder's bytes for every golden response but those that JavaScript writes, by name.
std::map<std::string, std::string> encodeAll() {
  char out[256];
  const auto status = [&out](uint32_t id, Status given) {
    return std::string(out, henge::encodeStatus(out, id, given));
  };
  const auto response = [&out](uint32_t id, const Operation& operation, const OperationResult& given) {
    memcpy(henge::valuePlace(out, operation), "Lagos", 5);
    return std::string(out, henge::encodeResponse(out, id, operation, given));
  };
  const auto scan = [&out](uint32_t id, uint64_t next, const std::string& keys) {
    memcpy(henge::keysPlace(out), keys.data(), keys.size());
    return std::string(out, henge::encodeScan(out, id, next, keys.size()));
  };
  const auto operation = [](Opcode opcode, int flags = 0) {
    return check::operation(opcode, "", "", static_cast<uint8_t>(flags));
  };
  const Operation get = operation(Opcode::GET);
  const Operation getWithMeta = operation(Opcode::GET, Flag::WANT_META);
  const Operation getLeased = operation(Opcode::GET, Flag::LEASE);
  const Operation getCompared =
      operation(Opcode::GET, henge::ReadLevel::DEGRADED | Flag::WANT_META | Flag::COMPARED);
  // The response with the item "city:3", and with changes.
  const auto lagos = [](Status given, int hints = 0, uint64_t ttlMs = 59'000, uint32_t epoch = 0) {
    OperationResult made = henge::resultWith(given);
    made.hints = static_cast<uint8_t>(hints);
    made.encoding = Encoding::UTF8;
    made.valueBytes = 5;
    made.version = cityItem().version;
    made.ttlMs = ttlMs;
    made.epoch = epoch;
    return made;
  };
  const auto number = [](int64_t given, uint8_t encoding) {
    OperationResult made;
    made.number = given;
    made.encoding = encoding;
    return made;
  };
  henge::Item newer = cityItem();
  newer.value = "Abuja";
  newer.expiresAt = 0;
  newer.version.time += 65'536;
  char record[256];
  const std::string_view newerRecord(record, henge::encodeItemRecord(record, newer));
  const std::string key3 = bytesOf(uint16_t{6}) + "city:3";
  const std::string key4 = bytesOf(uint16_t{6}) + "city:4";
  const char* const refusal = "IF_ABSENT and IF_VERSION exclude each other";
  return {
      {"noop-answer", status(2, Status::OK)},
      {"get-answer", response(3, get, lagos(Status::OK))},
      {"get-answer-with-meta", response(4, getWithMeta, lagos(Status::OK))},
      {"get-answer-degraded", response(23, get, lagos(Status::OK, Hint::DEGRADED))},
      {"get-answer-compared",
       response(23, getCompared, lagos(Status::OK, Hint::DEGRADED | Hint::LACKING, 59'000, 8))},
      {"not-found", response(3, get, lagos(Status::NOT_FOUND))},
      {"not-found-with-version", response(4, getWithMeta, lagos(Status::NOT_FOUND, 0, 0))},
      {"lease", response(20, getLeased, lagos(Status::NOT_FOUND, 0, 10'000))},
      {"lease-of-another", response(20, getLeased, lagos(Status::NOT_FOUND, Hint::LOADING, 9'900))},
      {"moved", response(3, getWithMeta, lagos(Status::MOVED, 0, 59'000, 8))},
      {"set-answer", response(8, operation(Opcode::SET), lagos(Status::OK))},
      {"exists", response(10, operation(Opcode::SET), lagos(Status::EXISTS))},
      {"version-mismatch", response(11, operation(Opcode::SET, Flag::WANT_META), lagos(Status::VERSION_MISMATCH))},
      {"increment-answer", response(15, operation(Opcode::INCREMENT), number(105, Encoding::INTEGER))},
      {"append-answer", response(17, operation(Opcode::APPEND), number(9, Encoding::BYTES))},
      {"lock-queued", response(30, operation(Opcode::LOCK, Flag::WANT_META), lagos(Status::QUEUED))},
      {"unlock-answer", response(31, operation(Opcode::UNLOCK), number(4, Encoding::BYTES))},
      {"scan-answer", scan(18, 4096, key3 + key4)},
      {"watch-answer", scan(22, 0, "")},
      {"events", scan(0, 0, '\0' + key3 + '\1' + key4)},
      {"clear-answer", std::string(out, henge::encodeClear(out, 19, {4096, 77, 2}))},
      {"expired", status(3, Status::EXPIRED)},
      {"refused", std::string(out, henge::encodeSentence(out, 8, Status::REFUSED, refusal))},
      // Responses to other nodes, and responses that have only a status.
      {"not-ready", status(8, Status::NOT_READY)},
      {"not-in-sync", status(3, Status::NOT_IN_SYNC)},
      {"not-enough-replicas", status(8, Status::NOT_ENOUGH_REPLICAS)},
      {"acknowledgement", status(24, Status::OK)},
      {"need-full", status(26, Status::NEED_FULL)},
      {"stale", std::string(out, henge::encodeStale(out, 24, 8))},
      {"query-newer", std::string(out, henge::encodeRecords(out, 28, Status::EXISTS, newerRecord))},
  };
}

}  // namespace

TEST("every golden request is parsed into the described operation") {
  for (const Vector& vector : vectors("requests")) {
    const std::string bytes = unhex(vector.at("hex"));
    const henge::Gate gate{expectationOf(number(vector, "opcode")), true, henge::frameBytesMax(VALUE_BYTES_MAX)};
    henge::Request request;
    henge::Operation operation;
    henge::Sentence sentence;
    CHECK(henge::parse(bytes, gate, &request, &operation, &sentence));
    CHECK(request.kind != henge::Request::Kind::BROKEN && request.kind != henge::Request::Kind::REFUSED);
    CHECK(request.frameBytes == bytes.size());
    CHECK(request.id == number(vector, "id"));
    CHECK(request.deadlineMs == number(vector, "deadlineMs"));
    CHECK(static_cast<uint32_t>(operation.opcode) == number(vector, "opcode"));
    CHECK(operation.flags == number(vector, "flags"));
    CHECK(operation.encoding == number(vector, "encoding"));
    CHECK(hex(request.extras) == vector.at("extras"));
    CHECK(hex(operation.key) == vector.at("key"));
    CHECK(hex(operation.value) == vector.at("value"));
    if (vector.at("name") == "touch-if-version")
      CHECK(operation.ttlMs == 60'000 && operation.ifVersion == cityItem().version);
    if (vector.at("name") != "set-if-version") continue;
    CHECK(operation.ttlMs == 0 && operation.ifVersion == cityItem().version);
  }
}

TEST("the encoder writes every golden response") {
  const std::map<std::string, std::string> responses = encodeAll();
  for (const Vector& vector : vectors("responses")) {
    const std::string& name = vector.at("name");
    CHECK(name == "hello-answer" || hex(responses.at(name)) == vector.at("hex"));
  }
}

TEST("a malformed frame gets its status and closes the connection if it must, sent whole or byte by byte") {
  for (const bool isPeer : {false, true}) {
    for (const Vector& vector : vectors(isPeer ? "malformed-peers" : "malformed")) {
      const std::string bytes = unhex(vector.at("hex"));
      for (const size_t step : {bytes.size(), size_t{1}}) {
        Node node(1, "1 2");
        const int32_t connection = isPeer ? node.openPeer(2) : node.open();
        std::string output;
        for (size_t at = 0; at < bytes.size() && (node.flags & CLOSE) == 0; at += step) {
          output += node.execute(connection, std::string_view(bytes).substr(at, step));
        }
        const std::vector<Response> responses = parseResponses(output);
        CHECK(responses.size() == 1);
        CHECK(is(responses[0], static_cast<Status>(number(vector, "status")), number(vector, "id")));
        CHECK(!responses[0].value.empty());
        CHECK((node.flags == CLOSE) == (vector.at("closes") == "true"));
      }
    }
  }
}

TEST("requests to other nodes are written like the golden ones") {
  const henge::Item city = cityItem();
  henge::Written written;
  written.slot = city.slot;
  written.epoch = 7;
  written.version = city.version;
  henge::Written item = written;
  item.key = city.key;
  item.value = city.value;
  item.encoding = city.encoding;
  item.heat = city.heat;
  item.expiresAt = city.expiresAt;
  henge::Written tombstone = written;
  tombstone.kind = henge::protocol::ItemKind::TOMBSTONE;
  tombstone.expiresAt = 1'700'003'600'000;
  tombstone.hash = 0x1122334455667788;
  henge::Written expiry = written;
  expiry.kind = henge::protocol::ItemKind::EXPIRY;
  expiry.key = city.key;
  expiry.heat = city.heat;
  expiry.base = {6, city.version.time - 65'536, 2};
  std::map<std::string, std::string> frames;
  henge::appendReplicate(&frames["replicate"], 24, item);
  henge::appendReplicate(&frames["replicate-tombstone"], 25, tombstone);
  henge::appendReplicate(&frames["replicate-expiry"], 26, expiry);
  henge::appendQuery(&frames["query"], 28, {7, city.slot, city.version, city.key});
  for (const Vector& vector : vectors("requests")) {
    const auto frame = frames.find(vector.at("name"));
    if (frame == frames.end()) continue;
    CHECK(hex(frame->second) == vector.at("hex"));
    frames.erase(frame);
  }
  CHECK(frames.empty());
}

TEST_MAIN
