// RENAME, COPY and MOVE. Within a slot they are one task. Across slots they take steps, which others can see: read the
// item, write it under its new key, and delete the old one unless that has changed meanwhile.
#pragma once

#include "call.h"

namespace henge::redis {

void planRename(Call& call);
void planCopy(Call& call);
void planMove(Call& call);

}  // namespace henge::redis
