// A worker's methods for streams of items (server/streams/streams.h), and for the responses that come on links.
#include "classes.h"
#include "invoke.h"
#include "worker_box.h"

namespace henge {

static double millisecondsOf(uint64_t ns) { return static_cast<double>(ns) / 1e6; }

static napi_value makeValue(napi_env env, const WalkPosition& at) {
  return makeRecord(env, "segment, portion, cursor, records", at.segment, at.portion, at.cursor, at.records);
}

static napi_value makeValue(napi_env env, const StreamReport& report) {
  return makeRecord(env, "next, isComplete, items, bytes, roundTripMs", report.next, report.isComplete, report.items,
                    report.bytes, millisecondsOf(report.roundTripNs));
}

static napi_value makeValue(napi_env env, const LinkResponse& response) {
  const LinkReply& reply = response.reply;
  const napi_value made = makeRecord(env, "connection, requestId, status, extras, value", reply.connection,
                                     reply.requestId, reply.status, reply.extras, reply.value);
  if (response.report) setField(env, made, "report", makeValue(env, *response.report));
  return made;
}

namespace {

constexpr int64_t STEP_BYTES_MIN = 1024;
constexpr int64_t BATCH_BYTES_MAX = 256 * 1024;

bool readPortions(napi_env env, napi_value list, std::vector<Portion>* portions) {
  uint32_t count = 0;
  if (napi_get_array_length(env, list, &count) != napi_ok) {
    napi_throw_type_error(env, nullptr, "portions must be an array");
    return false;
  }
  for (uint32_t i = 0; i < count; i++) {
    napi_value element = nullptr;
    napi_get_element(env, list, i, &element);
    const Fields fields(env, element);
    std::string_view slots;
    uint64_t sinceMs = 0;
    if (!fields.isObject() || !fields.at("sinceMs").integer(0, SAFE_INTEGER_MAX, &sinceMs)) return false;
    if (!fields.at("slots").bytes(&slots)) return false;
    portions->push_back({std::string(slots), sinceMs});
  }
  return true;
}

bool readPosition(const Fields& fields, WalkPosition* at) {
  return fields.isObject() && fields.at("segment").integer(0, UINT32_MAX, &at->segment) &&
         fields.at("portion").integer(0, UINT32_MAX, &at->portion) &&
         fields.at("cursor").integer(0, SAFE_INTEGER_MAX, &at->cursor) &&
         fields.at("records").integer(0, SAFE_INTEGER_MAX, &at->records);
}

napi_value stream(const Call& call, WorkerBox& box) {
  const napi_env env = call.env();
  const Fields fields(env, call.argument(1));
  int32_t connection = -1;
  StreamOrder order;
  const bool isRead = call.at(0, "connection").integer(0, INT32_MAX, &connection) && fields.isObject() &&
                      fields.at("epoch").integer(0, UINT32_MAX, &order.epoch) &&
                      readPortions(env, fields.get("portions"), &order.portions) &&
                      fields.at("isHotOnly").boolean(&order.isHotOnly) &&
                      readPosition(Fields(env, fields.get("from")), &order.from) &&
                      fields.at("forMs").integer(1, UINT32_MAX, &order.forMs) &&
                      fields.at("window").integer(1, UINT8_MAX, &order.window) &&
                      fields.at("stepBytes").integer(STEP_BYTES_MIN, BATCH_BYTES_MAX, &order.stepBytes) &&
                      fields.at("batchBytes").integer(order.stepBytes, BATCH_BYTES_MAX, &order.batchBytes) &&
                      fields.at("isPaced").boolean(&order.isPaced) && fields.at("isUrgent").boolean(&order.isUrgent) &&
                      fields.at("awaitsProbe").boolean(&order.awaitsProbe);
  if (!isRead) return nullptr;
  napi_valuetype type = napi_undefined;
  napi_typeof(env, fields.get("replicatedAfterMs"), &type);
  if (type != napi_undefined && !fields.at("replicatedAfterMs").integer(0, SAFE_INTEGER_MAX, &order.replicatedAfterMs))
    return nullptr;
  std::unique_lock<EngineLock> hold(box.lock());
  const uint32_t id = box.engine().streams().begin(connection, std::move(order));
  hold.unlock();
  box.wake();
  return makeNumber(env, id);
}

template <auto Method>
napi_value tellStreams(const Call& call, WorkerBox& box) {
  box.wake();
  return invoke(call, box.engine().streams(), Method);
}

napi_value takeResponses(const Call& call, WorkerBox& box) {
  // Making the result may start a garbage collection, which the I/O thread should not wait for.
  std::unique_lock<EngineLock> hold(box.lock());
  const std::vector<LinkResponse> responses = box.engine().streams().takeResponses();
  hold.unlock();
  return makeValue(call.env(), responses);
}

napi_value streamsDueInMs(const Call& call, WorkerBox& box) {
  const uint64_t ns = box.engine().streamsDueInNs();
  return ns == UINT64_MAX ? nullptr : makeNumber(call.env(), millisecondsOf(ns));
}

}  // namespace

std::vector<Method> streamMethods() {
  return {
      {"stream", unlocked<stream>},            // takes the lock itself
      {"takeResponses", unlocked<takeResponses>},  // likewise
      {"stopStream", locked<tellStreams<&Streams::stop>>},
      {"paceStreams", locked<tellStreams<&Streams::setPace>>},
      {"streamsDueInMs", locked<streamsDueInMs>},
  };
}

}  // namespace henge
