// The commands on strings and counters. Each one runs on the leader, in a transaction; its keys are the stored ones.
#pragma once

#include "transaction.h"
#include "words.h"

namespace henge::redis {

void get(Transaction& keys, const Words& words, Results results);
void set(Transaction& keys, const Words& words, Results results);
// Whether a SET has no condition, and keeps nothing of the old item.
bool isPlainSet(const Words& words);
// Whether a SET is valid, and replaces any value that its key has.
bool isReplacingSet(const Words& words);
void setEx(Transaction& keys, const Words& words, Results results);
void getSet(Transaction& keys, const Words& words, Results results);
void getDel(Transaction& keys, const Words& words, Results results);
void getEx(Transaction& keys, const Words& words, Results results);
void mget(Transaction& keys, const Words& words, Results results);
void mset(Transaction& keys, const Words& words, Results results);
void msetNx(Transaction& keys, const Words& words, Results results);
void append(Transaction& keys, const Words& words, Results results);
void strLen(Transaction& keys, const Words& words, Results results);
void getRange(Transaction& keys, const Words& words, Results results);
void setRange(Transaction& keys, const Words& words, Results results);
void increment(Transaction& keys, const Words& words, Results results);
void incrByFloat(Transaction& keys, const Words& words, Results results);
void delEx(Transaction& keys, const Words& words, Results results);

}  // namespace henge::redis
