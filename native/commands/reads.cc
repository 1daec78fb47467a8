#include "reads.h"

#include "wrappers.h"

namespace henge {

Answer Reads::get(const Operation& operation, char* out) {
  const uint32_t number = view_.segmentOf(operation.slot);
  Segment* segment = &view_.segments[number];
  const Guard guard(store_.locker(), segment);
  if (!guard.holds()) {
    store_.counters().busy++;
    return answerOf(protocol::Status::BUSY);
  }
  Answer answer;
  if (!admission_.mayRead(operation, &answer)) return answer;
  if (isCompared(operation)) answer.epoch = view_.slots[operation.slot].epoch;
  const bool isQuorum = (operation.flags & protocol::RequestFlag::LEVEL_MASK) == ReadLevel::QUORUM;
  const bool wantsVersion = isQuorum || (operation.flags & protocol::RequestFlag::WANT_META) != 0;
  Index index(view_, number, store_.place());
  if (operation.acksNeeded > 0 && !admission_.knowsKey(index, operation, &answer)) return answer;
  const Entry entry = store_.findLiving(&index, operation);
  if (!entry.exists()) {
    answer.status = protocol::Status::NOT_FOUND;
    if (!wantsVersion) return answer;
    answer.version = store_.versionOfGone(index, operation);
    const bool isDegraded = (operation.flags & protocol::RequestFlag::LEVEL_MASK) == ReadLevel::DEGRADED;
    const bool isLacking = (answer.hints & protocol::Hint::LACKING) != 0;
    // An absent key may have had any version that its slot has forgotten (docs/internals/replication.md, rule 14).
    if (isDegraded && !isLacking && answer.version.epoch == 0)
      answer.version = std::max(answer.version, view_.slots[operation.slot].floor());
    // The miss must win against another copy of a hidden item.
    const uint32_t staleBefore = Coverage(view_).staleBefore(operation.slot);
    if (isDegraded && answer.version.epoch < staleBefore) answer.version = Version{staleBefore, 1, 0};
    const ClearMark* mark = isDegraded ? store_.clears().find(operation.key, answer.version) : nullptr;
    if (mark != nullptr) answer.version = mark->version();
    return answer;
  }
  const Record record(view_, entry.offset());
  store_.countUse(operation, record);
  answer.encoding = record.encoding();
  if (wantsVersion) {
    answer.version = record.version();
    answer.ttlMs = record.expiresAt() == 0 ? 0 : record.expiresAt() - store_.chunkMs();
  }
  if ((operation.flags & protocol::RequestFlag::NO_VALUE) != 0) {
    if (wantsLease(operation)) leases_.lease(operation, entry, &answer);
    describe(operation, record, out, &answer);
    return answer;
  }
  answer.valueBytes = record.valueBytes();
  if (!record.isBig()) memcpy(out, record.valueAt(), answer.valueBytes);
  else record.copy(record.keyBytes(), answer.valueBytes, out);
  return answer;
}

}  // namespace henge
