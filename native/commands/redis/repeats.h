// Repeats of writes that were lost with their leader (docs/internals/replication.md, rule 3).
//
// The first try may have run, and others may have written the key since. So a repeat changes only keys whose version is
// older than the first try. The entry joins a slot's lost tasks, lest one take another's repeat for a later write, and
// ends them with a guard:
//
//   .unless-newer VERSION   takes back the changes of keys that were written since then, and gives their number
//
// A later write may rest on the old value, as EXPIRE does, so the client then gets an error. It also does if the leader
// is of a release without the guard, which refuses the whole task.
//
// The version is the entry's estimate of the first leader's clock. Only idempotent commands are repeated, so that a
// wrong estimate cannot make anything count twice.
#pragma once

#include "transaction.h"
#include "words.h"

namespace henge::redis {

struct TaskSize {
  size_t commands = 0;
  size_t keys = 0;
};

// None: the commands must not be repeated.
std::optional<TaskSize> sizeOfRepeat(std::string_view commands);
void appendGuard(std::string* commands, const Version& firstTry);
void unlessNewer(Transaction& keys, const Words& words, Results results);
// Whether the results of a repeat show that its guard took nothing back.
bool isRepeatComplete(std::string_view results);

}  // namespace henge::redis
