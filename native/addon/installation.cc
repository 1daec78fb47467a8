// Reads, checks and installs an epoch from JavaScript.
#include <algorithm>

#include "../replication/installer.h"
#include "call.h"
#include "classes.h"

namespace henge {

namespace {

// The elements of a typed array. False after it has thrown: there are not as many as wanted.
template <typename Element>
bool readElements(napi_env env, const Fields& fields, const char* name, napi_typedarray_type type, size_t wanted,
                  const Element** elements) {
  size_t length = 0;
  void* data = nullptr;
  if (!fields.at(name).array(type, &data, &length)) return false;
  *elements = static_cast<const Element*>(data);
  if (length == wanted) return true;
  const std::string message =
      std::string(name) + " has " + std::to_string(wanted) + " entries, not " + std::to_string(length);
  napi_throw_range_error(env, nullptr, message.c_str());
  return false;
}

// The arrays belong to JavaScript, and are valid until the call returns. False after it has thrown.
bool readInstallation(napi_env env, napi_value value, const View& view, Installation* installation) {
  const Fields fields(env, value);
  const uint32_t slots = view.slotCount();
  if (!fields.isObject() || !fields.at("epoch").integer(1, UINT32_MAX, &installation->epoch) ||
      !fields.at("rf").integer(1, RF_MAX, &installation->rf) ||
      !fields.optional("settledRf").integer(0, RF_MAX, &installation->settledRf) ||
      !fields.at("isFounding").boolean(&installation->isFounding) ||
      !readElements(env, fields, "replicaSetOf", napi_uint16_array, slots, &installation->replicaSetOf)) {
    return false;
  }
  installation->replicaSetCount =
      size_t{*std::max_element(installation->replicaSetOf, installation->replicaSetOf + slots)} + 1;
  const size_t elements = installation->replicaSetCount * REPLICAS_MAX;
  if (!readElements(env, fields, "replicaSets", napi_uint16_array, elements, &installation->replicaSets) ||
      !readElements(env, fields, "roles", napi_uint8_array, elements, &installation->roles)) {
    return false;
  }
  for (size_t i = 0; i < elements; i++) {
    if (roleOf(installation->roles[i]) <= ReplicaRole::RECEIVER) continue;
    napi_throw_range_error(env, nullptr,
                           (std::to_string(installation->roles[i]) + " is not a role of a row's entry").c_str());
    return false;
  }
  if (std::max(installation->rf, installation->settledRf) * REPLICAS_PER_COPY <= view.replicasPerSet) return true;
  napi_throw_range_error(env, nullptr, "The arena was made for fewer copies of everything");
  return false;
}

}  // namespace

napi_value installEpoch(napi_env env, napi_value value, View& view, uint32_t workerIndex) {
  Installation installation;
  if (!readInstallation(env, value, view, &installation)) return nullptr;
  Installer installer(view, workerIndex);
  napi_value nothing = nullptr;
  napi_get_undefined(env, &nothing);
  if (!installer.install(installation)) return nothing;
  return makeRecord(env, "droppedItems, keptItems", installer.forfeit().droppedItems, installer.forfeit().keptItems);
}

}  // namespace henge
