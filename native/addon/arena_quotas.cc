// Quotas between JavaScript and an arena's side memory (src/store/quotas.ts).
#include "../store/usage/side_memory.h"
#include "call.h"
#include "classes.h"
#include "invoke.h"

namespace henge {

namespace {

bool readQuota(napi_env env, napi_value value, Quota* quota) {
  const Fields fields(env, value);
  std::string_view prefix;
  if (!fields.isObject() || !fields.at("prefix").bytes(&prefix) ||
      !fields.at("minBytes").integer(0, SAFE_INTEGER_MAX, &quota->minBytes) ||
      !fields.at("maxBytes").integer(0, SAFE_INTEGER_MAX, &quota->maxBytes) ||
      !fields.at("minShare").fraction(&quota->minShare) || !fields.at("maxShare").fraction(&quota->maxShare)) {
    return false;
  }
  quota->prefixBytes = static_cast<uint8_t>(prefix.copy(quota->prefixText, Quota::PREFIX_BYTES_MAX));
  return require(env, !prefix.empty() && prefix == quota->prefix(), "A quota's prefix has 1 to 200 bytes");
}

}  // namespace

napi_value setQuotas(napi_env env, napi_value list, const View& view) {
  uint32_t length = 0;
  const bool isList = napi_get_array_length(env, list, &length) == napi_ok;
  if (!require(env, isList && length <= Quotas::MAX, "quotas must be a list of at most 64")) return nullptr;
  std::vector<Quota> quotas(length);
  for (uint32_t i = 0; i < length; i++) {
    napi_value element = nullptr;
    napi_get_element(env, list, i, &element);
    const auto isSame = [&](const Quota& other) { return other.prefix() == quotas[i].prefix(); };
    if (!readQuota(env, element, &quotas[i])) return nullptr;
    if (!require(env, std::none_of(&quotas[0], &quotas[i], isSame), "Two quotas have the same prefix")) return nullptr;
  }
  view.side->header().quotas.set(quotas);
  return nullptr;
}

napi_value listQuotas(napi_env env, const View& view) {
  Quotas quotas(view);
  quotas.refresh();
  std::vector<napi_value> rows;
  for (size_t group = 0; group < quotas.all().size(); group++) {
    const Quota& quota = quotas.all()[group];
    const QuotaTable::Evicted& evicted = view.side->header().quotas.evicted[group];
    if (quota.prefixBytes == 0) continue;
    rows.push_back(makeRecord(env, "prefix, minBytes, maxBytes, minShare, maxShare, evictedItems, evictedBytes",
                              std::string(quota.prefix()), quota.minBytes, quota.maxBytes, quota.minShare,
                              quota.maxShare, evicted.items.load(), evicted.bytes.load()));
  }
  return makeValue(env, rows);
}

}  // namespace henge
