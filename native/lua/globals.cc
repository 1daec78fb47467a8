#include "globals.h"

#include <algorithm>
#include <cmath>

#include "json.h"
#include "pattern_functions.h"
#include "sandbox.h"

namespace henge::lua {

namespace {

constexpr int GLOBALS_INDEX = 2;  // in the registry: the table behind the read-only one
constexpr const char* BASE[] = {"assert",   "error",    "getmetatable", "ipairs", "next",   "pairs",
                                "rawequal", "rawget",   "rawset",       "select", "type",   "setmetatable",
                                "tonumber", "tostring", "unpack",       "_VERSION"};
constexpr int64_t UNPACKED_MAX = 8'000;  // Lua's own limit
constexpr uint64_t MOVE_NS = 20;
constexpr uint64_t DIGIT_NS = 2;

// As Lua's libraries read it.
int64_t intArgument(State* state, int index) { return static_cast<int>(luaL_checkinteger(state, index)); }
int64_t intArgument(State* state, int index, int64_t otherwise) {
  return static_cast<int>(luaL_optinteger(state, index, otherwise));
}
int64_t lengthOfTable(State* state) {
  luaL_checktype(state, 1, TABLE);
  return static_cast<int>(lua_objlen(state, 1));
}

int callGuarded(State* state) { return lua_tocfunction(state, upvalue(1))(state); }

void guard(State* state, std::initializer_list<NamedFunction> guards) {
  for (const auto& [name, function] : guards) {
    lua_getfield(state, -1, name);
    lua_pushcclosure(state, function, 1);
    lua_setfield(state, -2, name);
  }
}

// Lua's own count can overflow (CVE-2025-46817).
int guardUnpack(State* state) {
  const int64_t last = intArgument(state, 3, lengthOfTable(state));
  if (last - intArgument(state, 2, 1) >= UNPACKED_MAX) return luaL_error(state, "too many results to unpack");
  return callGuarded(state);
}

// A table with 31 entries can have a length of a billion, and a position can be far below 0.
int guardShift(State* state, bool hasPosition) {
  const int64_t length = lengthOfTable(state);
  if (length == INT32_MAX) Sandbox::of(state).stop(Ending::TIME);
  const int64_t moves = hasPosition ? length - intArgument(state, 2, length) : 0;
  Sandbox::of(state).afford(static_cast<uint64_t>(std::max<int64_t>(moves, 0)) * MOVE_NS);
  return callGuarded(state);
}
int guardInsert(State* state) { return guardShift(state, lua_gettop(state) == 3); }
int guardRemove(State* state) { return guardShift(state, true); }

int isLess(State* state) {
  lua_pushboolean(state, lua_lessthan(state, 1, 2));
  return 1;
}

// Makes each comparison a call, which the sandbox counts.
int guardSort(State* state) {
  luaL_checktype(state, 1, TABLE);
  if (lua_type(state, 2) <= NIL) {
    lua_settop(state, 1);
    lua_pushcclosure(state, isLess, 0);
  }
  return callGuarded(state);
}

// Thousands of arguments may all be one long string, which is read as a number each time.
int guardArguments(State* state) {
  size_t bytes = 0;
  for (int i = lua_gettop(state); i > 0; i--) bytes += lua_type(state, i) == STRING ? lua_objlen(state, i) : 0;
  Sandbox::of(state).afford(bytes * DIGIT_NS);
  return callGuarded(state);
}

int repeat(State* state) {
  const std::string_view piece = textArgument(state, 1);
  const auto count = std::clamp<ptrdiff_t>(luaL_checkinteger(state, 2), 0, INT32_MAX);
  const size_t bytes = piece.size() * static_cast<size_t>(count);
  Text text(state);
  text.reserve(bytes);
  if (bytes > 0) text.append(piece);
  while (text.view().size() < bytes) text.append(text.view().substr(0, bytes - text.view().size()));
  pushText(state, text.view());
  return 1;
}

// The generator of POSIX's lrand48, so that a seed gives the same numbers as in Redis.
int seedRandom(State* state) {
  Sandbox::of(state).random = uint64_t{static_cast<uint32_t>(intArgument(state, 1))} << 16 | 0x330e;
  return 0;
}

int drawRandom(State* state) {
  uint64_t& bits = Sandbox::of(state).random;
  bits = (bits * 0x5deece66d + 11) & 0xffff'ffff'ffff;
  double number = static_cast<double>((bits >> 17) % INT32_MAX) / INT32_MAX;
  const int arguments = lua_gettop(state);
  if (arguments > 2) return luaL_error(state, "wrong number of arguments");
  if (arguments > 0) {
    const int64_t least = arguments == 2 ? intArgument(state, 1) : 1;
    const int64_t count = intArgument(state, arguments) - least + 1;
    if (count < 1) return luaL_argerror(state, arguments, "interval is empty");
    number = std::floor(number * static_cast<double>(count)) + static_cast<double>(least);
  }
  lua_pushnumber(state, number);
  return 1;
}

int refuseWrite(State* state) { return luaL_error(state, "Attempt to modify a readonly table"); }
int refuseRead(State* state) {
  return luaL_error(state, "Script attempted to access nonexistent global variable '%s'", textAt(state, 2).data());
}

// Replaces the table on top by an empty one that reads from it. This only catches mistakes: no change outlasts a run.
void makeReadOnly(State* state) {
  lua_createtable(state, 0, 0);
  lua_createtable(state, 0, 3);
  lua_pushvalue(state, -3);
  lua_setfield(state, -2, "__index");
  lua_pushboolean(state, 0);
  lua_setfield(state, -2, "__metatable");
  setFunctions(state, {{"__newindex", refuseWrite}});
  lua_setmetatable(state, -2);
  lua_replace(state, -2);
}

void pushLibrary(State* state, Function open) {
  lua_pushcclosure(state, open, 0);
  lua_call(state, 0, 1);
}

}  // namespace

void openGlobals(State* state) {
  lua_createtable(state, 0, 32);
  lua_createtable(state, 0, 1);
  setFunctions(state, {{"__index", refuseRead}});
  lua_setmetatable(state, -2);
  lua_rawseti(state, REGISTRY, GLOBALS_INDEX);

  pushLibrary(state, luaopen_base);
  guard(state, {{"unpack", guardUnpack}});
  for (const char* name : BASE) {
    lua_getfield(state, -1, name);
    setGlobal(state, name);
  }
  pop(state);

  pushLibrary(state, luaopen_string);
  guard(state, {{"format", guardArguments}, {"char", guardArguments}});
  setFunctions(state, {{"rep", repeat}});
  setPatternFunctions(state);
  lua_pushnil(state);
  lua_setfield(state, -2, "dump");
  setLibrary(state, "string");

  pushLibrary(state, luaopen_table);
  guard(state, {{"insert", guardInsert}, {"remove", guardRemove}, {"sort", guardSort}});
  setLibrary(state, "table");

  pushLibrary(state, luaopen_math);
  guard(state, {{"max", guardArguments}, {"min", guardArguments}});
  setFunctions(state, {{"random", drawRandom}, {"randomseed", seedRandom}});
  setLibrary(state, "math");

  lua_createtable(state, 0, 3);
  setFunctions(state, {{"encode", encodeJson}, {"decode", decodeJson}});
  lua_pushlightuserdata(state, nullptr);
  lua_setfield(state, -2, "null");
  setLibrary(state, "cjson");

  lua_rawgeti(state, REGISTRY, GLOBALS_INDEX);
  makeReadOnly(state);
  lua_pushvalue(state, -1);
  setGlobal(state, "_G");
  lua_replace(state, GLOBALS);
}

void setGlobal(State* state, const char* name) {
  lua_rawgeti(state, REGISTRY, GLOBALS_INDEX);
  lua_insert(state, -2);
  lua_setfield(state, -2, name);
  pop(state);
}

void setLibrary(State* state, const char* name) {
  makeReadOnly(state);
  setGlobal(state, name);
}

}  // namespace henge::lua
