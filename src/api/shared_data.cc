// The Metadata and Kv handles, and their implementation for an in-process node.
#include <ginnel/shared_data.h>

#include "api/node_impl.h"
#include "proto/swim/metadata/write_error.h"

namespace ginnel {
namespace api {
namespace {

using swim::metadata::Item;
using swim::metadata::Key;
using swim::metadata::Keyspace;
using swim::metadata::Version;
using swim::metadata::WriteError;

Key to_store_key(const SharedKey& key) {
  return {key.is_metadata ? Keyspace::kPublished : Keyspace::kShared, "", key.name};
}

SharedValue to_shared_value(const Item& item) {
  return {item.key.name, item.value, item.version.text(), item.version.writer};
}

// Returns false if `text` is malformed.
bool parse_expected_version(std::string_view text, std::optional<Version>& expected) {
  if (text.empty()) return true;
  expected = Version::parse(text);
  return expected.has_value();
}

// Returns what `work` returns for the agent and the time.
template <class T>
Result<T, Error> with_agent(Driver& driver, const auto& work) {
  Result<T, Error> out = Fail(node_closed_error());
  driver.with_core([&](node::Node& core, Instant now) {
    if (swim::Agent* const agent = core.cluster().agent()) {
      out = work(*agent, now);
    } else {
      out = Fail(Error{Errc::kUsage, "gossip is disabled on this node", ""});
    }
  });
  return out;
}

}  // namespace

Result<void, Error> NodeImpl::wait_synced(Nanoseconds timeout) {
  Result<bool, Error> synced = false;
  const auto is_settled = [&] {
    synced = with_agent<bool>(
        driver(), [](swim::Agent& agent, Instant) { return agent.shared().is_synced(); });
    return !synced || *synced;
  };
  if (!executor()->wait_until(is_settled, timeout, Executor::Handlers::kHold) && !is_settled())
    return Fail(swim::metadata::sync_timeout_error());
  if (!synced) return Fail(synced.error());
  return {};
}

// `write` takes the agent, time, key and expected version, and returns the new version or an error.
template <class Write>
Result<std::string, Error> NodeImpl::write_shared(const SharedKey& key,
                                                  std::string_view expected_version, Write write) {
  std::optional<Version> expected;
  if (!parse_expected_version(expected_version, expected))
    return Fail(Error{Errc::kUsage, "expected_version is not a valid version", ""});
  (void)wait_synced(swim::metadata::kWriteSyncTimeout);  // the write reports a failure
  return with_agent<std::string>(
      driver(), [&](swim::Agent& agent, Instant now) -> Result<std::string, Error> {
        const Result<Version, WriteError> result = write(agent, now, to_store_key(key), expected);
        if (!result) return Fail(swim::metadata::to_error(result.error(), to_store_key(key)));
        return result->text();
      });
}

Result<std::string, Error> NodeImpl::put(const SharedKey& key, ConstBytes data,
                                         std::string_view expected_version) {
  return write_shared(key, expected_version,
                      [&](swim::Agent& agent, Instant now, const Key& k, const auto& expected) {
                        return agent.put(now, k, data, expected);
                      });
}

Result<std::string, Error> NodeImpl::erase(const SharedKey& key,
                                           std::string_view expected_version) {
  return write_shared(key, expected_version,
                      [&](swim::Agent& agent, Instant now, const Key& k, const auto& expected) {
                        return agent.erase(now, k, expected);
                      });
}

Result<std::optional<SharedValue>, Error> NodeImpl::get(const SharedKey& key) {
  return with_agent<std::optional<SharedValue>>(driver(), [&](swim::Agent& agent, Instant) {
    const auto item = agent.shared().get(to_store_key(key));
    return item ? std::optional(to_shared_value(*item)) : std::nullopt;
  });
}

Result<std::vector<std::string>, Error> NodeImpl::keys(std::string_view prefix) {
  return with_agent<std::vector<std::string>>(driver(), [&](swim::Agent& agent, Instant) {
    std::vector<std::string> out;
    for (const Item& item : agent.shared().list({Keyspace::kShared, "", std::string(prefix)}))
      out.push_back(item.key.name);
    return out;
  });
}

}  // namespace api

namespace {

Error no_backend_error() { return {Errc::kClosed, "the node was moved from", ""}; }
std::span<const std::byte> bytes(std::string_view text) { return std::as_bytes(std::span(text)); }

Subscription start_watch(api::Backend* backend, broker::Watch::Kind kind, std::string_view prefix,
                         SharedHandler handler) {
  if (!backend) return Subscription(api::node_closed_error());
  if (!handler) return Subscription(Error{Errc::kUsage, "the handler is empty", ""});
  return backend->client().watch_values({.kind = kind, .prefix = std::string(prefix)},
                                        std::move(handler));
}

}  // namespace

Result<std::string, Error> Metadata::publish(std::span<const std::byte> data,
                                             std::string_view expected_version) {
  if (!backend_) return Fail(no_backend_error());
  return backend_->put({.is_metadata = true}, data, expected_version);
}

Result<std::string, Error> Metadata::publish(std::string_view text,
                                             std::string_view expected_version) {
  return publish(bytes(text), expected_version);
}

Result<std::optional<SharedValue>, Error> Metadata::read() const {
  if (!backend_) return Fail(no_backend_error());
  return backend_->get({.is_metadata = true});
}

Subscription Metadata::watch(SharedHandler handler) {
  return start_watch(backend_, broker::Watch::Kind::kMetadata, {}, std::move(handler));
}

Result<std::string, Error> Kv::put(std::string_view key, std::span<const std::byte> value,
                                   std::string_view expected_version) {
  if (!backend_) return Fail(no_backend_error());
  return backend_->put({.name = std::string(key)}, value, expected_version);
}

Result<std::string, Error> Kv::put(std::string_view key, std::string_view text,
                                   std::string_view expected_version) {
  return put(key, bytes(text), expected_version);
}

Result<std::string, Error> Kv::erase(std::string_view key, std::string_view expected_version) {
  if (!backend_) return Fail(no_backend_error());
  return backend_->erase({.name = std::string(key)}, expected_version);
}

Result<std::optional<SharedValue>, Error> Kv::get(std::string_view key) const {
  if (!backend_) return Fail(no_backend_error());
  return backend_->get({.name = std::string(key)});
}

Result<std::vector<std::string>, Error> Kv::keys(std::string_view prefix) const {
  if (!backend_) return Fail(no_backend_error());
  return backend_->keys(prefix);
}

Result<void, Error> Kv::wait_synced(std::chrono::nanoseconds timeout) const {
  if (!backend_) return Fail(no_backend_error());
  return backend_->wait_synced(timeout);
}

Subscription Kv::watch(std::string_view prefix, SharedHandler handler) {
  return start_watch(backend_, broker::Watch::Kind::kKv, prefix, std::move(handler));
}

}  // namespace ginnel
