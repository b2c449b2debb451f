// The metadata store through the daemon's /v1/metadata endpoints.
#include "api/daemon_client/daemon_client.h"
#include "local_api/doc/cluster.h"

namespace ginnel::api {

void DaemonClient::call_metadata(const std::string& command, const MetadataKey& key,
                                 std::optional<ConstBytes> value, ResultCallback<std::string> done,
                                 const CancelToken& token) {
  doc::MetadataRequest request{.key = std::string(key.value_or(""))};
  if (value) request.data = {std::string(as_string_view(*value))};
  auto text = doc::encode_lossless(request);
  if (!text) return done(Fail(Error{Errc::kUsage, "the key is not valid UTF-8", ""}));
  call({"POST", "/v1/metadata/" + command, *std::move(text)}, std::move(done), token);
}

void DaemonClient::write(const MetadataKey& key, std::optional<ConstBytes> value,
                         ResultCallback<void> done, const CancelToken& token) {
  const char* const command = !value ? "del" : key ? "put" : "publish";
  call_metadata(command, key, value, discarding_value<std::string>(std::move(done)), token);
}

void DaemonClient::get(const MetadataKey& key, ResultCallback<std::optional<SharedValue>> done,
                       const CancelToken& token) {
  const auto decode = [done = std::move(done)](const Result<std::string, Error>& response) {
    const auto entry = doc::decode_response<doc::MetadataEntry>(response);
    if (!entry && entry.error().code == Errc::kUnknownKey)
      return done(std::optional<SharedValue>());
    if (!entry) return done(Fail(entry.error()));
    done(std::optional(SharedValue{entry->key, to_vector(bytes_of(entry->data.bytes.value_or(""))),
                                   entry->version, entry->writer}));
  };
  call_metadata(key ? "get" : "read", key, std::nullopt, decode, token);
}

void DaemonClient::keys(std::string_view prefix, ResultCallback<std::vector<std::string>> done,
                        const CancelToken& token) {
  const auto decode = [done = std::move(done)](const Result<std::string, Error>& response) {
    const auto list = doc::decode_response<doc::MetadataKeys>(response);
    if (!list) return done(Fail(list.error()));
    std::vector<std::string> out;
    for (const doc::MetadataEntry& entry : list->keys) out.push_back(entry.key);
    done(std::move(out));
  };
  call_metadata("ls", prefix, std::nullopt, decode, token);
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
