// The metadata store through the daemon's /v1/metadata endpoints.
#include <nlohmann/json.hpp>

#include "api/daemon_client/daemon_client.h"
#include "api/daemon_client/json_codec.h"
#include "runtime/local_api/json_util.h"

namespace ginnel::api {
namespace {

using nlohmann::json;

Result<json, Error> call_metadata(RpcClient& rpc, const std::string& command,
                                  const MetadataKey& key, json body = json::object()) {
  if (key) body["key"] = *key;
  auto text = serialize_body(body);
  if (!text) return Fail(Error{Errc::kUsage, "the key is not valid UTF-8", ""});
  return rpc.call({"POST", "/v1/metadata/" + command, *std::move(text)});
}

SharedValue parse_shared_value(const json& entry) {
  return {string_at(entry, "key"), get_data(entry).value_or(ByteVector()),
          string_at(entry, "version"), string_at(entry, "writer")};
}

}  // namespace

Result<void, Error> DaemonClient::put(const MetadataKey& key, ConstBytes data) {
  json body = json::object();
  put_data(body, data);
  const auto response = call_metadata(rpc_, key ? "put" : "publish", key, std::move(body));
  if (!response) return Fail(response.error());
  return {};
}

Result<void, Error> DaemonClient::erase(std::string_view key) {
  const auto response = call_metadata(rpc_, "del", key);
  if (!response) return Fail(response.error());
  return {};
}

Result<std::optional<SharedValue>, Error> DaemonClient::get(const MetadataKey& key) {
  const auto response = call_metadata(rpc_, key ? "get" : "read", key);
  if (response) return std::optional(parse_shared_value(*response));
  if (response.error().code == Errc::kUnknownKey) return std::optional<SharedValue>();
  return Fail(response.error());
}

Result<std::vector<std::string>, Error> DaemonClient::keys(std::string_view prefix) {
  const auto response = call_metadata(rpc_, "ls", prefix);
  if (!response) return Fail(response.error());
  return parse_list(*response, "keys", [](const json& entry) { return string_at(entry, "key"); });
}

Result<void, Error> DaemonClient::wait_synced(Nanoseconds timeout) {
  timeout = std::clamp(timeout, 0ns, kWaitMax);
  const json body{{"timeout", to_seconds(timeout)}};
  const auto response = rpc_.call_unordered({"POST", "/v1/metadata/sync", body.dump()},
                                            timeout + CallTable::kTimeoutGrace);
  if (!response) return Fail(response.error());
  return {};
}

}  // namespace ginnel::api
