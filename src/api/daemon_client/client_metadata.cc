// The metadata store through the daemon's /v1/metadata endpoints.
#include "api/daemon_client/daemon_client.h"
#include "runtime/doc/cluster.h"

namespace ginnel::api {
namespace {

Result<std::string, Error> call_metadata(RpcClient& rpc, const std::string& command,
                                         const MetadataKey& key, doc::Payload data = {}) {
  auto text = doc::encode_lossless(
      doc::MetadataRequest{.key = std::string(key.value_or("")), .data = std::move(data)});
  if (!text) return Fail(Error{Errc::kUsage, "the key is not valid UTF-8", ""});
  return rpc.call({"POST", "/v1/metadata/" + command, *std::move(text)});
}

SharedValue to_shared_value(const doc::MetadataEntry& entry) {
  return {entry.key, to_vector(bytes_of(entry.data.bytes.value_or(""))), entry.version,
          entry.writer};
}

}  // namespace

Result<void, Error> DaemonClient::put(const MetadataKey& key, ConstBytes data) {
  const auto response =
      call_metadata(rpc_, key ? "put" : "publish", key, {std::string(as_string_view(data))});
  if (!response) return Fail(response.error());
  return {};
}

Result<void, Error> DaemonClient::erase(std::string_view key) {
  const auto response = call_metadata(rpc_, "del", key);
  if (!response) return Fail(response.error());
  return {};
}

Result<std::optional<SharedValue>, Error> DaemonClient::get(const MetadataKey& key) {
  const auto response =
      doc::decode_response<doc::MetadataEntry>(call_metadata(rpc_, key ? "get" : "read", key));
  if (response) return std::optional(to_shared_value(*response));
  if (response.error().code == Errc::kUnknownKey) return std::optional<SharedValue>();
  return Fail(response.error());
}

Result<std::vector<std::string>, Error> DaemonClient::keys(std::string_view prefix) {
  const auto response = doc::decode_response<doc::MetadataKeys>(call_metadata(rpc_, "ls", prefix));
  if (!response) return Fail(response.error());
  std::vector<std::string> out;
  for (const doc::MetadataEntry& entry : response->keys) out.push_back(entry.key);
  return out;
}

Result<void, Error> DaemonClient::wait_synced(Nanoseconds timeout) {
  timeout = std::clamp(timeout, 0ns, kWaitMax);
  const std::string body = doc::encode_request(doc::MetadataRequest{.timeout = timeout});
  const auto response =
      rpc_.call_unordered({"POST", "/v1/metadata/sync", body}, timeout + CallTable::kTimeoutGrace);
  if (!response) return Fail(response.error());
  return {};
}

}  // namespace ginnel::api
