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

template <class T>
void LocalMetadata::read(auto find, ResultCallback<T> done, const CancelToken& token) {
  // Returns how long to wait instead, if it `may_wait`.
  const auto attempt = [this, find, done = std::move(done)](bool may_wait) {
    T found;
    Result<void, Error> checked;
    Nanoseconds delay{};
    const auto ran = with_store([&](swim::Agent& agent, Instant now) {
      if (find(agent.shared(), found)) return;
      checked = check_absence(agent.shared(), now);
      if (may_wait) delay = agent.shared().write_delay(now);
    });
    if (delay > 0ns) return delay;
    if (!ran) checked = ran;
    done(checked ? Result<T, Error>(std::move(found)) : Fail(checked.error()));
    return delay;
  };
  if (const Nanoseconds delay = attempt(true); delay > 0ns)
    wait_synced(delay, [attempt](const auto&) { attempt(false); }, token);
}

void LocalMetadata::get(const MetadataKey& key, ResultCallback<std::optional<SharedValue>> done,
                        const CancelToken& token) {
  const auto find = [stored_key = to_store_key(key)](const swim::metadata::Metadata& metadata,
                                                     std::optional<SharedValue>& out) {
    if (auto item = metadata.read(stored_key))
      out = SharedValue{item->key.name, std::move(item->value), item->version.text(),
                        item->version.writer};
    return out.has_value();
  };
  read<std::optional<SharedValue>>(find, std::move(done), token);
}

void LocalMetadata::keys(std::string_view prefix, ResultCallback<std::vector<std::string>> done,
                         const CancelToken& token) {
  const auto find = [start = to_store_key(prefix)](const swim::metadata::Metadata& metadata,
                                                   std::vector<std::string>& out) {
    for (const auto& item : metadata.read_all(start)) out.push_back(item.key.name);
    return !out.empty();
  };
  read<std::vector<std::string>>(find, std::move(done), token);
}

}  // namespace ginnel::api
