// The metadata store through the daemon's /v1/metadata endpoints.
#include "api/daemon_client/daemon_client.h"
#include "runtime/doc/cluster.h"

namespace ginnel::api {
namespace {

Result<local_api::HttpRequest, Error> metadata_request(const std::string& command,
                                                       const MetadataKey& key,
                                                       doc::Payload data = {}) {
  auto text = doc::encode_lossless(
      doc::MetadataRequest{.key = std::string(key.value_or("")), .data = std::move(data)});
  if (!text) return Fail(Error{Errc::kUsage, "the key is not valid UTF-8", ""});
  return local_api::HttpRequest{"POST", "/v1/metadata/" + command, *std::move(text)};
}

SharedValue to_shared_value(const doc::MetadataEntry& entry) {
  return {entry.key, to_vector(bytes_of(entry.data.bytes.value_or(""))), entry.version,
          entry.writer};
}

}  // namespace

void DaemonClient::write(const MetadataKey& key, std::optional<ConstBytes> value,
                         ResultCallback<void> done, const CancelToken& token) {
  const auto request =
      value ? metadata_request(key ? "put" : "publish", key, {std::string(as_string_view(*value))})
            : metadata_request("del", key);
  if (!request) return done(Fail(request.error()));
  call(*request, discarding_value<std::string>(std::move(done)), token);
}

Result<std::optional<SharedValue>, Error> DaemonClient::get(const MetadataKey& key) {
  const auto request = metadata_request(key ? "get" : "read", key);
  if (!request) return Fail(request.error());
  const auto response = doc::decode_response<doc::MetadataEntry>(call_and_wait(*request));
  if (response) return std::optional(to_shared_value(*response));
  if (response.error().code == Errc::kUnknownKey) return std::optional<SharedValue>();
  return Fail(response.error());
}

Result<std::vector<std::string>, Error> DaemonClient::keys(std::string_view prefix) {
  const auto request = metadata_request("ls", prefix);
  if (!request) return Fail(request.error());
  const auto response = doc::decode_response<doc::MetadataKeys>(call_and_wait(*request));
  if (!response) return Fail(response.error());
  std::vector<std::string> out;
  for (const doc::MetadataEntry& entry : response->keys) out.push_back(entry.key);
  return out;
}

// Polls, because long waits would occupy all connections.
void DaemonClient::wait_synced(Nanoseconds timeout, ResultCallback<void> done,
                               const CancelToken& token) {
  const auto attempt = [this, token](ResultCallback<std::string> answered) {
    call({"POST", "/v1/metadata/sync", doc::encode_request(doc::MetadataRequest{.timeout = 0ns})},
         std::move(answered), token, CallTable::kTimeoutGrace);
  };
  repeat<std::string>(
      executor(), executor()->deadline_after(timeout),
      [](Errc code) { return code == Errc::kTimeout; }, attempt,
      discarding_value<std::string>(std::move(done)), token);
}

}  // namespace ginnel::api
