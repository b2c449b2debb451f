// Shared data through the daemon's /v1/meta and /v1/kv endpoints.
#include <nlohmann/json.hpp>

#include "api/daemon_client/daemon_client.h"
#include "api/daemon_client/json_codec.h"
#include "runtime/local_api/json_util.h"

namespace ginnel::api {
namespace {

using nlohmann::json;

Error invalid_key_error() { return {Errc::kUsage, "the key is not valid UTF-8", ""}; }

json shared_key_body(const api::SharedKey& key, std::string_view expected_version) {
  json out = json::object();
  if (!key.is_metadata) out["key"] = key.name;
  if (!expected_version.empty()) out["expected_version"] = expected_version;
  return out;
}

// For example "/v1/kv/put" or "/v1/meta/publish".
local_api::HttpRequest shared_data_request(bool is_metadata, const char* kv_command,
                                           const char* meta_command, std::string body) {
  std::string target = is_metadata ? "/v1/meta/" : "/v1/kv/";
  return {"POST", target + (is_metadata ? meta_command : kv_command), std::move(body)};
}

Result<std::string, Error> parse_version(const Result<json, Error>& response) {
  if (!response) return Fail(response.error());
  return string_at(*response, "version");
}

SharedValue parse_shared_value(const json& entry) {
  return {string_at(entry, "key"), get_data(entry).value_or(ByteVector()),
          string_at(entry, "version"), string_at(entry, "writer")};
}

}  // namespace

Result<std::string, Error> DaemonClient::put(const api::SharedKey& key, ConstBytes data,
                                             std::string_view expected_version) {
  json body = shared_key_body(key, expected_version);
  put_data(body, data);
  auto text = serialize_body(body);
  if (!text) return Fail(invalid_key_error());
  return parse_version(
      rpc_.call(shared_data_request(key.is_metadata, "put", "publish", *std::move(text))));
}

Result<std::string, Error> DaemonClient::erase(const api::SharedKey& key,
                                               std::string_view expected_version) {
  auto text = serialize_body(shared_key_body(key, expected_version));
  if (!text) return Fail(invalid_key_error());
  return parse_version(
      rpc_.call(shared_data_request(key.is_metadata, "del", "del", *std::move(text))));
}

Result<std::optional<SharedValue>, Error> DaemonClient::get(const api::SharedKey& key) {
  auto text = serialize_body(shared_key_body(key, {}));
  if (!text) return Fail(invalid_key_error());
  const auto response =
      rpc_.call(shared_data_request(key.is_metadata, "get", "read", *std::move(text)));
  if (response) return std::optional(parse_shared_value(*response));
  if (response.error().code == Errc::kUnknownKey) return std::optional<SharedValue>();
  return Fail(response.error());
}

Result<std::vector<std::string>, Error> DaemonClient::keys(std::string_view prefix) {
  auto text = serialize_body(json{{"key", prefix}});
  if (!text) return Fail(invalid_key_error());
  const auto response = rpc_.call(shared_data_request(false, "ls", "ls", *std::move(text)));
  if (!response) return Fail(response.error());
  return parse_list(*response, "keys", [](const json& entry) { return string_at(entry, "key"); });
}

Result<void, Error> DaemonClient::wait_synced(Nanoseconds timeout) {
  timeout = std::clamp(timeout, 0ns, kWaitMax);
  const json body{{"timeout", to_seconds(timeout)}};
  const auto response =
      rpc_.call_unordered({"POST", "/v1/kv/sync", body.dump()}, timeout + CallTable::kTimeoutGrace);
  if (!response) return Fail(response.error());
  return {};
}

}  // namespace ginnel::api
