#include "call.h"

#include <cmath>
#include <cstdio>
#include <cstring>
#include <unordered_map>

namespace henge {

namespace {

napi_valuetype typeOf(napi_env env, napi_value value) {
  napi_valuetype type = napi_undefined;
  napi_typeof(env, value, &type);
  return type;
}

// Data that all calls of an environment share.
struct Shared {
  napi_ref constructors[static_cast<uint32_t>(Class::STREAM) + 1] = {};  // by Class
  napi_ref allocate = nullptr;                                           // Buffer.allocUnsafe
  std::unordered_map<const char*, napi_ref> makers;                      // functions that make records, by fields
};

Shared& sharedOf(napi_env env) {
  void* data = nullptr;
  napi_get_instance_data(env, &data);
  return *static_cast<Shared*>(data);
}

napi_value constructorOf(napi_env env, Class kind) {
  napi_value constructor = nullptr;
  napi_get_reference_value(env, sharedOf(env).constructors[static_cast<uint32_t>(kind)], &constructor);
  return constructor;
}

napi_value construct(napi_env env, napi_callback_info info) {
  napi_value self = nullptr;
  napi_get_cb_info(env, info, nullptr, nullptr, &self, nullptr);
  return self;
}

}  // namespace

void prepare(napi_env env) {
  auto* shared = new Shared();
  napi_set_instance_data(env, shared, [](napi_env, void* old, void*) { delete static_cast<Shared*>(old); }, nullptr);
  napi_value value = nullptr;
  napi_get_global(env, &value);
  for (const char* name : {"Buffer", "allocUnsafe"}) napi_get_named_property(env, value, name, &value);
  napi_create_reference(env, value, 1, &shared->allocate);
}

void defineClass(napi_env env, Class kind, const char* name, const std::vector<Method>& methods) {
  std::vector<napi_property_descriptor> properties;
  properties.reserve(methods.size());
  for (const Method& one : methods) {
    properties.push_back({one.name, nullptr, one.callback, nullptr, nullptr, nullptr, napi_default_method, nullptr});
  }
  napi_value constructor = nullptr;
  napi_define_class(env, name, NAPI_AUTO_LENGTH, construct, nullptr, properties.size(), properties.data(),
                    &constructor);
  napi_create_reference(env, constructor, 1, &sharedOf(env).constructors[static_cast<uint32_t>(kind)]);
}

void defineFunction(napi_env env, napi_value exports, const char* name, napi_callback callback) {
  napi_value function = nullptr;
  napi_create_function(env, name, NAPI_AUTO_LENGTH, callback, nullptr, &function);
  setField(env, exports, name, function);
}

napi_value makeObject(napi_env env, Class kind, std::unique_ptr<Box> box) {
  napi_value object = nullptr;
  if (napi_new_instance(env, constructorOf(env, kind), 0, nullptr, &object) != napi_ok) return nullptr;
  const auto release = [](napi_env, void* data, void*) { delete static_cast<Box*>(data); };
  napi_wrap(env, object, box.release(), release, nullptr, nullptr);
  return object;
}

Box* boxOf(napi_env env, napi_value object, Class kind) {
  bool isOne = false;
  void* data = nullptr;
  if (napi_instanceof(env, object, constructorOf(env, kind), &isOne) == napi_ok && isOne &&
      napi_unwrap(env, object, &data) == napi_ok) {
    return static_cast<Box*>(data);
  }
  napi_throw_type_error(env, nullptr, "This object is of another class, or the addon did not make it");
  return nullptr;
}

void throwCoded(napi_env env, const char* code, const std::string& message) {
  napi_throw_error(env, code, message.c_str());
}

bool require(napi_env env, bool isPossible, const char* message) {
  if (!isPossible) napi_throw_error(env, nullptr, message);
  return isPossible;
}

bool Given::refuse(const char* wanted) const {
  napi_throw_type_error(env_, nullptr, (std::string(name_) + " must be " + wanted).c_str());
  return false;
}

bool Given::isMissing() const { return isOptional_ && typeOf(env_, value_) == napi_undefined; }

bool Given::readInteger(int64_t least, int64_t most, int64_t* out) const {
  if (isMissing()) return true;
  double number = 0;
  if (napi_get_value_double(env_, value_, &number) != napi_ok) return refuse("a number");
  if (std::floor(number) == number && number >= static_cast<double>(least) && number <= static_cast<double>(most)) {
    *out = static_cast<int64_t>(number);
    return true;
  }
  char message[160];
  snprintf(message, sizeof message, "%s must be a whole number from %lld to %lld, not %.17g", name_,
           static_cast<long long>(least), static_cast<long long>(most), number);
  napi_throw_range_error(env_, nullptr, message);
  return false;
}

bool Given::fraction(double* out) const {
  if (isMissing()) return true;
  return (napi_get_value_double(env_, value_, out) == napi_ok && *out >= 0 && *out <= 1) || refuse("from 0 to 1");
}

bool Given::text(std::string* out) const {
  if (isMissing()) return true;
  size_t length = 0;
  if (napi_get_value_string_utf8(env_, value_, nullptr, 0, &length) != napi_ok) return refuse("a string");
  out->resize(length + 1);  // the terminating zero is written too
  napi_get_value_string_utf8(env_, value_, out->data(), out->size(), &length);
  out->resize(length);
  return true;
}

bool Given::boolean(bool* out) const {
  return isMissing() || napi_get_value_bool(env_, value_, out) == napi_ok || refuse("a boolean");
}

bool Given::isBigint() const { return typeOf(env_, value_) == napi_bigint; }

bool Given::bigint(uint64_t* out) const {
  if (isMissing()) return true;
  bool isLossless = false;
  const bool isRead = napi_get_value_bigint_uint64(env_, value_, out, &isLossless) == napi_ok;
  return (isRead && isLossless) || refuse("a bigint of 64 bits");
}

bool Given::array(napi_typedarray_type type, void** data, size_t* length) const {
  napi_typedarray_type found = napi_int8_array;
  const napi_status status = napi_get_typedarray_info(env_, value_, &found, length, data, nullptr, nullptr);
  if (status == napi_ok && found == type) return true;
  if (type == napi_uint8_array) return refuse("a Uint8Array");
  return refuse(type == napi_uint16_array ? "a Uint16Array" : "a Uint32Array");
}

bool Given::bytes(std::string_view* out) const {
  size_t length = 0;
  void* data = nullptr;
  if (!array(napi_uint8_array, &data, &length)) return false;
  *out = length == 0 ? std::string_view("") : std::string_view(static_cast<const char*>(data), length);
  return true;
}

Call::Call(napi_env env, napi_callback_info info) : env_(env) {
  size_t count = ARGUMENTS_MAX;
  napi_get_cb_info(env, info, &count, arguments_, &self_, nullptr);
}

bool Call::has(size_t index) const { return typeOf(env_, arguments_[index]) != napi_undefined; }

bool Fields::isObject() const {
  if (typeOf(env_, object_) == napi_object) return true;
  napi_throw_type_error(env_, nullptr, "options must be an object");
  return false;
}

napi_value Fields::get(const char* name) const {
  napi_value value = nullptr;
  if (napi_get_named_property(env_, object_, name, &value) != napi_ok) napi_get_undefined(env_, &value);
  return value;
}

bool Fields::has(const char* name) const { return typeOf(env_, get(name)) != napi_undefined; }

napi_value makeNumber(napi_env env, double number) {
  napi_value value = nullptr;
  napi_create_double(env, number, &value);
  return value;
}

napi_value makeText(napi_env env, std::string_view text) {
  napi_value value = nullptr;
  napi_create_string_utf8(env, text.data(), text.size(), &value);
  return value;
}

napi_value makeValue(napi_env env, const std::string& bytes) {
  napi_value allocate = nullptr;
  napi_value buffer = nullptr;
  const napi_value size = makeNumber(env, static_cast<double>(bytes.size()));
  napi_get_reference_value(env, sharedOf(env).allocate, &allocate);
  if (napi_call_function(env, allocate, allocate, 1, &size, &buffer) != napi_ok) return nullptr;
  void* data = nullptr;
  napi_get_buffer_info(env, buffer, &data, nullptr);
  if (!bytes.empty()) memcpy(data, bytes.data(), bytes.size());
  return buffer;
}

napi_value makeRecordOf(napi_env env, const char* fields, std::initializer_list<napi_value> values) {
  napi_ref& known = sharedOf(env).makers[fields];
  napi_value maker = nullptr;
  if (known == nullptr) {
    const std::string names = fields;
    napi_run_script(env, makeText(env, "((" + names + ") => ({" + names + "}))"), &maker);
    napi_create_reference(env, maker, 1, &known);
  } else {
    napi_get_reference_value(env, known, &maker);
  }
  napi_value record = nullptr;
  napi_call_function(env, maker, maker, values.size(), values.begin(), &record);
  return record;
}

void setField(napi_env env, napi_value object, const char* name, napi_value value) {
  napi_set_named_property(env, object, name, value);
}

}  // namespace henge
