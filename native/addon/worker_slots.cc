// A worker's methods for slots and peers, most of which are methods of the parts of Copies (replication/copies.h).
#include <cstring>

#include "../replication/item_counts.h"
#include "../replication/slot_bytes.h"
#include "../replication/unsynced.h"
#include "classes.h"
#include "invoke.h"
#include "worker_box.h"

namespace henge {

// What invoke() makes of these results.

static napi_value makeArray(napi_env env, napi_typedarray_type type, size_t length, const std::string& bytes) {
  void* data = nullptr;
  napi_value memory = nullptr;
  napi_value array = nullptr;
  napi_create_arraybuffer(env, bytes.size(), &data, &memory);
  memcpy(data, bytes.data(), bytes.size());
  napi_create_typedarray(env, type, length, memory, 0, &array);
  return array;
}

static napi_value makeValue(napi_env env, const Reigns& reigns) {
  const size_t slots = reigns.leaders.size() / sizeof(uint16_t);
  return makeRecord(env, "leaders, heldUntilMs", makeArray(env, napi_uint16_array, slots, reigns.leaders),
                    makeArray(env, napi_float64_array, slots, reigns.heldUntilMs));
}

static napi_value makeValue(napi_env env, const PeerBits& bits) {
  return makeRecord(env, "missed, whole, synced, sinceMs", bits.missed, bits.whole, bits.synced, bits.sinceMs);
}

static napi_value makeValue(napi_env env, const PeerNews& news) {
  return makeRecord(env, "heardAtMs, watermarkMs", news.heardAtMs, news.watermarkMs);
}

static napi_value makeValue(napi_env env, const Digest& digest) {
  napi_value sum = nullptr;
  napi_value liveSum = nullptr;
  napi_create_bigint_uint64(env, digest.sum, &sum);
  napi_create_bigint_uint64(env, digest.liveSum, &liveSum);
  return makeRecord(env, "sum, items, liveSum, next", sum, digest.items, liveSum, digest.next);
}

static napi_value makeValue(napi_env env, const Forgotten& forgotten) {
  const Version& floor = forgotten.floor;
  return makeRecord(env, "floorEpoch, floorMs, hasEvicted", floor.epoch, floor.time >> 16, forgotten.hasEvicted);
}

namespace {

template <auto Part, auto Method>
napi_value copies(const Call& call, WorkerBox& box) {
  return invoke(call, box.copies().*Part, Method);
}

template <auto Method>
napi_value wholeSlots(const Call& call, WorkerBox& box) {
  return invoke(call, box.worker().wholeSlots(), Method);
}

template <auto Method>
napi_value clearing(const Call& call, WorkerBox& box) {
  return invoke(call, box.worker().clearing(), Method);
}

template <auto Method>
napi_value shared(const Call& call, WorkerBox& box) {
  return invoke(call, box.worker().shared(), Method);
}

napi_value noteLoss(const Call& call, WorkerBox& box) {
  const napi_value result = invoke(call, box.engine().session().regionNotes(), &RegionNotes::noteLoss);
  // The note's frames wait in the outboxes.
  box.wake();
  return result;
}

napi_value recordsIn(const Call& call, WorkerBox& box) {
  return invoke(call, box.worker().collector(), &Collector::recordsIn);
}

napi_value expiredTombstones(const Call& call, WorkerBox& box) {
  return invoke(call, box.worker().collector(), &Collector::expiredTombstones);
}

napi_value bytesIn(const Call& call, WorkerBox& box) {
  return invoke<std::string_view>(call, [&](auto slots) { return SlotBytes(box.worker().store()).estimate(slots); });
}

napi_value itemCounts(const Call& call, WorkerBox& box) {
  return invoke<std::string_view, uint32_t, uint32_t, uint32_t>(
      call, [&](auto... values) { return countItems(box.worker().store(), values...); });
}

napi_value install(const Call& call, WorkerBox& box) {
  napi_value installed =
      installEpoch(call.env(), call.argument(0), box.memory().view(), box.worker().store().workerIndex());
  // Frames of other nodes may have waited for this epoch.
  box.wake();
  return installed;
}

// Returns the caller's own buffer from an earlier call if nothing has changed since, which is usual.
napi_value slotSets(const Call& call, WorkerBox& box) {
  std::string_view known;
  if (call.has(0) && !call.at(0, "known").bytes(&known)) return nullptr;
  const std::string& sets = box.copies().slots.slotSets();
  return sets == known ? call.argument(0) : makeValue(call.env(), sets);
}

napi_value unsynced(const Call& call, WorkerBox& box) {
  return invoke<uint16_t, std::string_view, std::string_view>(call, [&](auto... values) {
    const std::string slots = unsyncedSlots(box.memory().view(), values...);
    return slots.empty() ? napi_value{} : makeValue(call.env(), slots);
  });
}

napi_value collect(const Call& call, WorkerBox& box) {
  return invoke<uint32_t, uint32_t, uint64_t, uint64_t, size_t, bool>(
      call, [&](uint32_t segment, uint32_t mask, uint64_t cursor, uint64_t sinceMs, size_t bytesMax, bool isHotOnly) {
        const Collected got = box.worker().collector().collect({segment, mask, sinceMs, bytesMax, isHotOnly}, cursor);
        return makeRecord(call.env(), "bytes, items, records, next", got.bytes, got.items, got.records, got.next);
      });
}

}  // namespace

std::vector<Method> slotMethods() {
  return {
      // These run without the engine's lock. They use only shared memory, under the segments' locks or none. So
      // installing an epoch delays requests by no more than the time for one segment.
      {"install", unlocked<install>},
      {"slotSets", unlocked<slotSets>},
      {"unsyncedSlots", unlocked<unsynced>},
      {"isMaintenanceWorker", unlocked<copies<&Copies::siblings, &Siblings::isMaintenanceWorker>>},
      {"reigns", locked<copies<&Copies::slots, &SlotStates::reigns>>},
      {"peerBits", locked<copies<&Copies::catchUp, &CatchUp::peerBits>>},
      {"peerNews", locked<copies<&Copies::peers, &PeerStatus::news>>},
      {"heard", locked<copies<&Copies::peers, &PeerStatus::heard>>},
      {"detach", locked<copies<&Copies::slots, &SlotStates::detach>>},
      {"collect", locked<collect>},
      {"bytesIn", locked<bytesIn>},
      {"recordsIn", locked<recordsIn>},
      {"expiredTombstones", locked<expiredTombstones>},
      {"countItems", locked<itemCounts>},
      {"beginCatchUp", locked<copies<&Copies::catchUp, &CatchUp::begin>>},
      {"failCatchUp", locked<copies<&Copies::catchUp, &CatchUp::fail>>},
      {"forgottenSince", locked<copies<&Copies::catchUp, &CatchUp::forgottenSince>>},
      {"declareSynced", locked<copies<&Copies::catchUp, &CatchUp::declareSynced>>},
      {"finishFailover", locked<copies<&Copies::slots, &SlotStates::finishFailover>>},
      {"seal", locked<copies<&Copies::handOver, &HandOver::seal>>},
      {"unseal", locked<copies<&Copies::handOver, &HandOver::unseal>>},
      {"give", locked<copies<&Copies::handOver, &HandOver::give>>},
      {"settle", locked<copies<&Copies::handOver, &HandOver::settle>>},
      {"yield", locked<copies<&Copies::handOver, &HandOver::yield>>},
      {"clearFlags", locked<copies<&Copies::slots, &SlotStates::clearFlags>>},
      {"drop", locked<wholeSlots<&WholeSlots::drop>>},
      {"leftOvers", locked<wholeSlots<&WholeSlots::leftOvers>>},
      {"dropHidden", locked<wholeSlots<&WholeSlots::dropHidden>>},
      {"coverage", locked<copies<&Copies::slots, &SlotStates::coverage>>},
      {"hide", locked<copies<&Copies::slots, &SlotStates::hide>>},
      {"awaitCopies", locked<copies<&Copies::slots, &SlotStates::awaitCopies>>},
      {"knowingForgotten", locked<copies<&Copies::slots, &SlotStates::knowingForgotten>>},
      {"raiseFloors", locked<copies<&Copies::slots, &SlotStates::raiseFloors>>},
      {"digest", locked<wholeSlots<&WholeSlots::digest>>},
      {"digestStep", locked<wholeSlots<&WholeSlots::digestStep>>},
      {"forgotten", locked<wholeSlots<&WholeSlots::forgotten>>},
      {"drops", locked<clearing<&Clearing::drops>>},
      {"discardedByClears", locked<clearing<&Clearing::discarded>>},
      {"share", locked<shared<&SharedKeys::share>>},
      {"limitLag", locked<shared<&SharedKeys::limit>>},
      {"noteLoss", locked<noteLoss>},
  };
}

}  // namespace henge
