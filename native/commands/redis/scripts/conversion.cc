#include "conversion.h"

#include <cmath>
#include <cstring>

#include "../../../lua/sandbox.h"

namespace henge::redis {

namespace {

using lua::State;

void wrapTop(State* state, const char* field) {
  lua::lua_createtable(state, 0, 1);
  lua::lua_insert(state, -2);
  lua::lua_setfield(state, -2, field);
}

void pushAggregate(State* state, const Part& part, std::string_view* from, bool isResp3) {
  const bool isMap = isResp3 && part.kind == Part::Kind::MAP;
  const bool isFlattened = !isResp3 && (part.kind == Part::Kind::MAP || part.kind == Part::Kind::PAIRS);
  const auto count = static_cast<int>(isFlattened ? 2 * part.number : part.number);
  lua::lua_createtable(state, isMap ? 0 : count, 0);
  for (int i = 1; i <= count; i++) {
    Part pair;
    if (isFlattened && part.kind == Part::Kind::PAIRS && i % 2 == 1) takePart(from, &pair);
    if (isMap) pushResult(state, from, isResp3);
    else lua::lua_pushnumber(state, i);
    pushResult(state, from, isResp3);
    lua::lua_rawset(state, -3);
  }
  if (isMap) wrapTop(state, "map");
}

struct ValueWriter {
  static constexpr int DEPTH_MAX = 1'000;

  void add(const Part& part) {
    sandbox.spend(20 + part.bytes.size() / 2);
    if (result->size() + part.bytes.size() > lua::Sandbox::HEAP_BYTES) sandbox.stop(lua::Ending::MEMORY);
    Results(result).add(part);
  }

  // Takes the value on top of the stack.
  void addValue(int depth) {
    const int at = lua::lua_gettop(state);
    const int type = lua::lua_type(state, at);
    const int truth = lua::lua_toboolean(state, at);
    if (depth > DEPTH_MAX) add({Part::Kind::ERROR, 0, "ERR reached lua stack limit"});
    else if (type == lua::STRING) add({Part::Kind::BYTES, 0, lua::textAt(state, at)});
    else if (type == lua::NUMBER) addInteger(lua::lua_tonumber(state, at));
    else if (type == lua::TABLE) addTable(at, depth + 1);
    else if (type == lua::BOOLEAN && isResp3) add({Part::Kind::BOOLEAN, truth, {}});
    else if (type == lua::BOOLEAN && truth != 0) addInteger(1);
    else add({});
    lua::lua_settop(state, at - 1);
  }

  void addInteger(double number) {
    add({Part::Kind::INTEGER, std::fabs(number) < 0x1p63 ? static_cast<int64_t>(number) : INT64_MIN, {}});
  }

  // True: the field is on top of the stack.
  bool has(int table, std::string_view field, int type) {
    lua::lua_settop(state, table);
    return lua::pushField(state, table, field) == type;
  }

  void addTable(int table, int depth) {
    lua::luaL_checkstack(state, 6, "reply");
    sandbox.spendPass();
    // A line ends at a zero byte.
    if (has(table, "err", lua::STRING)) return add({Part::Kind::ERROR, 0, lua::textAt(state, -1).data()});
    if (has(table, "ok", lua::STRING)) return add({Part::Kind::STATUS, 0, lua::textAt(state, -1).data()});
    if (has(table, "double", lua::NUMBER)) return Results(result).real(lua::lua_tonumber(state, -1));
    if (has(table, "big_number", lua::STRING)) return add({Part::Kind::BIG_NUMBER, 0, lua::textAt(state, -1)});
    if (has(table, "verbatim_string", lua::TABLE) && has(table + 1, "string", lua::STRING))
      return add({Part::Kind::TEXT, 0, lua::textAt(state, -1)});
    if (has(table, "map", lua::TABLE)) return addEntries(Part::Kind::MAP, depth);
    if (has(table, "set", lua::TABLE)) return addEntries(Part::Kind::SET, depth);
    const size_t head = beginAggregate(Part::Kind::ARRAY);
    for (int count = 0;; count++) {
      lua::lua_rawgeti(state, table, count + 1);
      if (lua::lua_type(state, -1) == lua::NIL) return endAggregate(head, count);
      addValue(depth);
    }
  }

  void addEntries(Part::Kind kind, int depth) {
    const size_t head = beginAggregate(kind);
    int count = 0;
    for (lua::lua_pushnil(state); lua::lua_next(state, -2) != 0; count++) {
      lua::lua_pushvalue(state, -2);
      addValue(depth);
      if (kind == Part::Kind::MAP) addValue(depth);
      else lua::pop(state);
    }
    endAggregate(head, count);
  }

  // Returns the position of its length.
  size_t beginAggregate(Part::Kind kind) {
    add({kind, 0, {}});
    return result->size() - sizeof(int64_t);
  }
  void endAggregate(size_t head, int64_t count) { memcpy(result->data() + head, &count, sizeof count); }

  State* state;
  lua::Sandbox& sandbox;
  std::string* result;
  bool isResp3;
};

}  // namespace

void pushWrapped(State* state, const char* field, std::string_view text) {
  lua::pushText(state, text);
  wrapTop(state, field);
}

void pushResult(State* state, std::string_view* from, bool isResp3) {
  Part part;
  takePart(from, &part);
  lua::Sandbox::of(state).spend(20 + part.bytes.size() / 8);
  if (part.isAggregate()) return pushAggregate(state, part, from, isResp3);
  if (part.kind == Part::Kind::INTEGER) return lua::lua_pushnumber(state, static_cast<double>(part.number));
  if (part.kind == Part::Kind::STATUS) return pushWrapped(state, "ok", part.bytes);
  if (part.kind == Part::Kind::ERROR) return pushWrapped(state, "err", part.bytes);
  if (!part.hasBytes()) return isResp3 ? lua::lua_pushnil(state) : lua::lua_pushboolean(state, 0);
  lua::pushText(state, part.bytes);
  if (part.kind != Part::Kind::DOUBLE || !isResp3) return;
  lua::lua_pushnumber(state, lua::lua_tonumber(state, -1));
  lua::lua_replace(state, -2);
  wrapTop(state, "double");
}

void appendValue(State* state, std::string* result, bool isResp3) {
  ValueWriter{state, lua::Sandbox::of(state), result, isResp3}.addValue(0);
}

}  // namespace henge::redis
