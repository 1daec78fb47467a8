#include "clears.h"

#include <algorithm>

#include "executor.h"

namespace henge {

std::optional<protocol::Status> runClearStep(Executor& executor, const ClearScope& scope, uint8_t level,
                                             const Asker& asker, ClearStep* step) {
  if (step->horizon != 0) {
    sweepStep(executor.worker().store(), scope, step);
    return protocol::Status::OK;
  }
  const bool crosses = !scope.isLocal && executor.worker().shared().overlaps(scope.prefix) &&
                       !reserved::isReserved(scope.prefix);
  RegionNotes& notes = executor.notes();
  *step = markedStep(protocol::Horizon::SOME_MARKED);
  // A node without slots has no room for a note. The caller then asks all others.
  if (crosses && !notes.leadsAnySlot()) return protocol::Status::OK;
  const Asker standIn = crosses ? notes.afterClear(scope, asker) : asker;
  bool isEverywhere = false;
  const std::optional<protocol::Status> status = executor.leader().clear(scope, level, standIn, &isEverywhere);
  if (isEverywhere) *step = markedStep(protocol::Horizon::ALL_MARKED);
  if (!crosses || !status) return status;
  notes.forget(standIn);
  OperationResult marked;
  marked.number = static_cast<int64_t>(step->horizon);
  return *status == protocol::Status::OK ? notes.noteClear(scope, asker, marked) : status;
}

// From the second step on the horizon says how far the sweep must come, so later clears do not prolong this one.
void sweepStep(Store& store, const ClearScope& scope, ClearStep* step) {
  constexpr uint64_t FIRST = protocol::Horizon::SOME_MARKED + 1;
  ClearMarks& marks = store.clears();
  const ClearMark mark = marks.markOf(scope, 0, 0);
  const uint64_t goal = std::min(marks.sweptAt(mark), step->horizon < FIRST ? UINT64_MAX : step->horizon - FIRST);
  if (marks.position().segments < goal) store.sweepCleared();
  *step = {marks.position().segments < goal ? 1U : 0U, FIRST + goal, marks.takeDeleted(mark)};
}

}  // namespace henge
