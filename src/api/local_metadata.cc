#include "api/local_metadata.h"

#include "proto/swim/metadata/write_error.h"

namespace ginnel::api {

swim::metadata::Key to_store_key(const MetadataKey& key) {
  using swim::metadata::Keyspace;
  return {key ? Keyspace::kShared : Keyspace::kPublished, "", std::string(key.value_or(""))};
}

Result<void, Error> LocalMetadata::wait_synced(Nanoseconds timeout) {
  Result<void, Error> out;
  const auto is_settled = [&] {
    const auto ran = with_store(
        [&](swim::Agent& agent, Instant now) { out = check_synced(agent.shared(), now); });
    if (!ran) out = ran;
    return out || out.error().code != Errc::kTimeout;
  };
  wait_for_store(is_settled, timeout);
  is_settled();
  return out;
}

Result<void, Error> LocalMetadata::write(const swim::metadata::Key& key,
                                         std::optional<ConstBytes> value) {
  Result<void, Error> out;
  const auto apply = [&](swim::Agent& agent, Instant now) {
    const auto written = value ? agent.put(now, key, *value) : agent.erase(now, key);
    if (!written) out = Fail(swim::metadata::to_error(written.error(), key));
  };
  Nanoseconds delay{};
  auto ran = with_store([&](swim::Agent& agent, Instant now) {
    delay = agent.shared().write_delay(now);
    if (delay == 0ns) apply(agent, now);
  });
  if (delay > 0ns) {
    (void)wait_synced(delay);
    ran = with_store(apply);
  }
  if (!ran) return ran;
  return out ? save() : out;
}

Result<void, Error> LocalMetadata::put(const MetadataKey& key, ConstBytes data) {
  return write(to_store_key(key), data);
}

Result<void, Error> LocalMetadata::erase(std::string_view key) {
  return write(to_store_key(key), std::nullopt);
}

Result<std::optional<SharedValue>, Error> LocalMetadata::get(const MetadataKey& key) {
  std::optional<SharedValue> out;
  const auto ran = with_store([&](swim::Agent& agent, Instant) {
    if (auto item = agent.shared().get(to_store_key(key)))
      out = SharedValue{item->key.name, std::move(item->value), item->version.text(),
                        item->version.writer};
  });
  if (!ran) return Fail(ran.error());
  return out;
}

Result<std::vector<std::string>, Error> LocalMetadata::keys(std::string_view prefix) {
  std::vector<std::string> out;
  const auto ran = with_store([&](swim::Agent& agent, Instant) {
    for (const auto& item : agent.shared().list(to_store_key(prefix))) out.push_back(item.key.name);
  });
  if (!ran) return Fail(ran.error());
  return out;
}

}  // namespace ginnel::api
