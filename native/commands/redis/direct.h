// The commands that are one operation of the store: GET, a plain SET, and INCR with their relatives. They need no
// transaction, so their keys can be prefetched, and workers that count on one key never have to try again. If the
// operation meets anything unusual, it has changed nothing, and the command takes the ordinary way.
#pragma once

#include <optional>

#include "../../store/types.h"
#include "../../store/view.h"
#include "results.h"
#include "values.h"
#include "words.h"

namespace henge::redis {

// Fills in all of the operation but its key. HOT: once for each command.
bool asOperation(const Words& words, Operation* operation);
// `value` is that of a GET. None: the command must take the ordinary way.
std::optional<Part> resultOf(const Operation& operation, const OperationResult& executed, std::string_view value,
                             const View& view, Digits* digits);

}  // namespace henge::redis
