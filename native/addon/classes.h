// The classes of src/store/addon.ts, and what they need of each other.
#pragma once

#include <node_api.h>

#include <memory>

#include "../store/memory.h"
#include "../tls/certificates.h"

namespace henge {

// Each defines its classes, and exports its functions. To be called before anything else of the addon.
void defineArena(napi_env env, napi_value exports);
void defineWorker(napi_env env);
void defineTls(napi_env env, napi_value exports);
void defineDescriptors(napi_env env, napi_value exports);
void defineExit(napi_env env, napi_value exports);
void defineAllocation(napi_env env, napi_value exports);

// A new worker as a JavaScript object; nullptr after it has thrown.
napi_value makeWorker(napi_env env, const std::shared_ptr<Memory>& memory);

// An arena's and a worker's install(), for the process with this worker index. nullptr after it has thrown.
napi_value installEpoch(napi_env env, napi_value installation, View& view, uint32_t workerIndex);

// An arena's setQuotas() and quotas().
napi_value setQuotas(napi_env env, napi_value list, const View& view);
napi_value listQuotas(napi_env env, const View& view);

// The native part of an object of defineTls(). nullptr after it has thrown: the object is of another class, or its
// stream was taken before.
std::shared_ptr<const Certificates> certificatesOf(napi_env env, napi_value object);
std::unique_ptr<TlsStream> takeStream(napi_env env, napi_value object);

}  // namespace henge
