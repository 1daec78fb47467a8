// Helpers for calls from JavaScript: check arguments, make results, and tie native objects to JavaScript ones.
//
// A function that returns false has thrown a JavaScript error; its caller then returns nullptr at once.
#pragma once

#include <node_api.h>

#include <cstdint>
#include <initializer_list>
#include <memory>
#include <string>
#include <string_view>
#include <type_traits>
#include <vector>

namespace henge {

// The classes of objects with a native part. All objects of a class share its methods, so V8 compiles code that uses
// several objects only once.
enum class Class : uint32_t { ARENA, WORKER, CERTIFICATES, STREAM };

// The native part of a JavaScript object, which owns it. Each kind names its class in `CLASS`.
class Box {
 public:
  virtual ~Box() = default;
};

// Throws an Error with this code, for what can go wrong in operation. Wrong arguments throw a TypeError or RangeError.
void throwCoded(napi_env env, const char* code, const std::string& message);
// Throws an Error with this message if `isPossible` is false. Returns `isPossible`.
bool require(napi_env env, bool isPossible, const char* message);

// A value from JavaScript: an argument, or a field of an options object. The functions return false after they have
// thrown. If the value is optional and missing, they return true and leave *out as it was.
class Given {
 public:
  Given(napi_env env, napi_value value, const char* name, bool isOptional = false)
      : env_(env), value_(value), name_(name), isOptional_(isOptional) {}

  // A whole number from `least` to `most`, which T can hold.
  template <typename T>
  bool integer(int64_t least, int64_t most, T* out) const {
    auto number = static_cast<int64_t>(*out);
    const bool isRead = readInteger(least, most, &number);
    *out = static_cast<T>(number);
    return isRead;
  }
  // A number from 0 to 1.
  bool fraction(double* out) const;
  bool text(std::string* out) const;
  bool boolean(bool* out) const;
  bool isBigint() const;
  bool bigint(uint64_t* out) const;
  // The elements of a typed array, which are valid while the JavaScript value lives.
  bool array(napi_typedarray_type type, void** data, size_t* length) const;
  // The bytes of a Uint8Array.
  bool bytes(std::string_view* out) const;

 private:
  bool readInteger(int64_t least, int64_t most, int64_t* out) const;
  bool isMissing() const;
  bool refuse(const char* wanted) const;

  napi_env env_;
  napi_value value_;
  const char* name_;
  bool isOptional_;
};

class Call {
 public:
  Call(napi_env env, napi_callback_info info);

  napi_env env() const { return env_; }
  // The object whose method was called.
  napi_value self() const { return self_; }
  napi_value argument(size_t index) const { return arguments_[index]; }
  Given at(size_t index, const char* name) const { return {env_, arguments_[index], name}; }
  // Whether an optional argument was given.
  bool has(size_t index) const;

 private:
  static constexpr size_t ARGUMENTS_MAX = 7;

  napi_env env_;
  napi_value self_ = nullptr;
  napi_value arguments_[ARGUMENTS_MAX] = {};
};

struct Method {
  const char* name;
  napi_callback callback;
};

// The box of an object. nullptr after it has thrown: the object is of another class.
Box* boxOf(napi_env env, napi_value object, Class kind);
template <typename T>
T* boxOf(napi_env env, napi_value object) {
  return static_cast<T*>(boxOf(env, object, T::CLASS));
}

// A method of the class whose objects have a T.
template <typename T, napi_value (*Function)(const Call&, T&)>
napi_value method(napi_env env, napi_callback_info info) {
  const Call call(env, info);
  T* box = boxOf<T>(env, call.self());
  return box == nullptr ? nullptr : Function(call, *box);
}

// To be called before anything else in this environment.
void prepare(napi_env env);
// Defines a class in this environment, once.
void defineClass(napi_env env, Class kind, const char* name, const std::vector<Method>& methods);
// Adds a function to what the addon exports.
void defineFunction(napi_env env, napi_value exports, const char* name, napi_callback callback);
napi_value makeObject(napi_env env, Class kind, std::unique_ptr<Box> box);

class Fields {
 public:
  Fields(napi_env env, napi_value object) : env_(env), object_(object) {}

  // False after it has thrown.
  bool isObject() const;
  Given at(const char* name) const { return {env_, get(name), name}; }
  Given optional(const char* name) const { return {env_, get(name), name, true}; }
  // An undefined value when the field is missing.
  napi_value get(const char* name) const;
  bool has(const char* name) const;

 private:
  napi_env env_;
  napi_value object_;
};

napi_value makeNumber(napi_env env, double number);
napi_value makeText(napi_env env, std::string_view text);

// What JavaScript gets for a C++ value. Other files add types of their own: an array's elements and a record's fields
// may be of any type that has a makeValue() in this namespace.
inline napi_value makeValue(napi_env, napi_value value) { return value; }
// A Buffer with a copy of the bytes. Small ones share memory that Node keeps for them, which costs much less than
// memory of their own.
napi_value makeValue(napi_env env, const std::string& bytes);
template <typename T, typename = std::enable_if_t<std::is_arithmetic_v<T>>>
napi_value makeValue(napi_env env, T number) {
  napi_value value = nullptr;
  if constexpr (std::is_same_v<T, bool>) napi_get_boolean(env, number, &value);
  else value = makeNumber(env, static_cast<double>(number));
  return value;
}
template <typename T>
napi_value makeValue(napi_env env, const std::vector<T>& items) {
  napi_value list = nullptr;
  napi_create_array_with_length(env, items.size(), &list);
  for (size_t i = 0; i < items.size(); i++) {
    napi_set_element(env, list, static_cast<uint32_t>(i), makeValue(env, items[i]));
  }
  return list;
}

napi_value makeRecordOf(napi_env env, const char* fields, std::initializer_list<napi_value> values);
// An object of these fields ("one, two"), in their order. JavaScript makes it, which takes a fraction of the time of
// setting one field after the other. `fields` lives as long as the addon.
template <typename... Values>
napi_value makeRecord(napi_env env, const char* fields, const Values&... values) {
  return makeRecordOf(env, fields, {makeValue(env, values)...});
}
void setField(napi_env env, napi_value object, const char* name, napi_value value);

}  // namespace henge
