#include "scrub.h"

#include "expiry_tree.h"
#include "index.h"
#include "peers.h"

namespace henge {

void overwriteInPlace(const View& view, uint32_t target, uint32_t staged) {
  const Record to(view, target);
  const Record from(view, staged);
  const Version version = from.version();
  publish(&to.head()->word, to.word() | Word::UPDATING);
  const uint32_t skip = static_cast<uint32_t>(sizeof(RecordHead));
  memcpy(view.at(target) + skip, view.at(staged) + skip, from.size() - skip);
  to.setVersion(version);
  to.head()->heat = from.head()->heat;
  publish(&to.head()->word, from.word());
  ExpiryTree::noteRecord(view, to);
}

void scrub(View& view, uint32_t segment, uint32_t workerIndex) {
  // The lock may have had several dead holders, each of whom died while taking it over from the one before.
  for (uint32_t i = 0; i < WORKER_INDEXES_MAX; i++) {
    WorkerInfo& holder = view.workers[i];
    const uint32_t target = holder.intentTarget.load(std::memory_order_acquire);
    if (target == 0 || !workerIsDead(holder)) continue;
    const uint32_t staged = holder.intentStaged.load(std::memory_order_relaxed);
    if (view.segmentOf(Record(view, staged).place().slot) != segment) continue;
    overwriteInPlace(view, target, staged);
    holder.intentTarget.store(0, std::memory_order_release);
  }
  Index(view, segment, workerIndex).repair();
  Peers(view).doubt(segment);
  // The dead holder may have changed a slot without counting the change.
  view.header->slotChanges.fetch_add(1, std::memory_order_release);
  view.counters[workerIndex].scrubs++;
}

}  // namespace henge
