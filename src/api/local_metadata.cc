#include "api/local_metadata.h"

#include "proto/swim/metadata/write_error.h"

namespace ginnel::api {

swim::metadata::Key to_store_key(const MetadataKey& key) {
  using swim::metadata::Keyspace;
  return {key ? Keyspace::kShared : Keyspace::kPublished, "", std::string(key.value_or(""))};
}

void LocalMetadata::wait_synced(Nanoseconds timeout, ResultCallback<void> done,
                                const CancelToken& token) {
  executor()->retry(timeout, token, [this, done = std::move(done)](bool is_last) {
    Result<void, Error> out;
    const auto ran = with_store(
        [&](swim::Agent& agent, Instant now) { out = check_synced(agent.shared(), now); });
    if (!is_last && !out && out.error().code == Errc::kTimeout) return false;
    done(ran ? out : ran);
    return true;
  });
}

void LocalMetadata::write(const MetadataKey& key, std::optional<ConstBytes> value,
                          ResultCallback<void> done, const CancelToken& token) {
  Nanoseconds delay{};
  (void)with_store(
      [&](swim::Agent& agent, Instant now) { delay = agent.shared().write_delay(now); });
  if (delay == 0ns) return apply(to_store_key(key), value, done);
  const auto write_later = [this, done = std::move(done), stored_key = to_store_key(key),
                            copy = value ? std::optional(to_vector(*value)) : std::nullopt](
                               const auto&) { apply(stored_key, copy, done); };
  wait_synced(delay, write_later, token);
}

void LocalMetadata::apply(const swim::metadata::Key& key, std::optional<ConstBytes> value,
                          const ResultCallback<void>& done) {
  Result<void, Error> out;
  const auto ran = with_store([&](swim::Agent& agent, Instant now) {
    const auto written = value ? agent.put(now, key, *value) : agent.erase(now, key);
    if (!written) out = Fail(swim::metadata::to_error(written.error(), key));
  });
  if (ran && out) return save(done);
  done(ran ? out : ran);
}

void LocalMetadata::get(const MetadataKey& key, ResultCallback<std::optional<SharedValue>> done,
                        const CancelToken&) {
  std::optional<SharedValue> out;
  const auto ran = with_store([&](swim::Agent& agent, Instant) {
    if (auto item = agent.shared().get(to_store_key(key)))
      out = SharedValue{item->key.name, std::move(item->value), item->version.text(),
                        item->version.writer};
  });
  if (!ran) return done(Fail(ran.error()));
  done(std::move(out));
}

void LocalMetadata::keys(std::string_view prefix, ResultCallback<std::vector<std::string>> done,
                         const CancelToken&) {
  std::vector<std::string> out;
  const auto ran = with_store([&](swim::Agent& agent, Instant) {
    for (const auto& item : agent.shared().list(to_store_key(prefix))) out.push_back(item.key.name);
  });
  if (!ran) return done(Fail(ran.error()));
  done(std::move(out));
}

}  // namespace ginnel::api
