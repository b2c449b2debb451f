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

}  // namespace

// `write` takes the agent, time, key and expected version, and returns the new version or an error.
template <class Write>
Result<std::string, Error> NodeImpl::write_shared(const SharedKey& key,
                                                  std::string_view expected_version, Write write) {
  std::optional<Version> expected;
  if (!parse_expected_version(expected_version, expected))
    return Fail(Error{Errc::kUsage, "expected_version is not a valid version", ""});
  Result<std::string, Error> out = Fail(Error{Errc::kClosed, "the node is closed", ""});
  driver().with_core([&](node::Node& core, Instant now) {
    swim::Agent* const agent = core.cluster().agent();
    if (!agent) {
      out = Fail(Error{Errc::kUsage, "gossip is disabled on this node", ""});
      return;
    }
    const Result<Version, WriteError> result = write(*agent, now, to_store_key(key), expected);
    if (result) {
      out = result->text();
    } else {
      out = Fail(swim::metadata::to_error(result.error(), to_store_key(key)));
    }
  });
  return out;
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

std::optional<SharedValue> NodeImpl::get(const SharedKey& key) {
  std::optional<SharedValue> out;
  driver().with_core([&](node::Node& core, Instant) {
    const swim::Agent* const agent = core.cluster().agent();
    const auto item = agent ? agent->shared().get(to_store_key(key)) : std::nullopt;
    if (item) out = to_shared_value(*item);
  });
  return out;
}

std::vector<std::string> NodeImpl::keys(std::string_view prefix) {
  std::vector<std::string> out;
  driver().with_core([&](node::Node& core, Instant) {
    const swim::Agent* const agent = core.cluster().agent();
    if (!agent) return;
    const Key first{Keyspace::kShared, "", std::string(prefix)};
    for (const Item& item : agent->shared().list(first)) out.push_back(item.key.name);
  });
  return out;
}

Subscription NodeImpl::on_shared(const SharedKey& prefix, SharedHandler handler) {
  return subscribe([&](Dispatcher& dispatcher, node::Node&) {
    return dispatcher.add_shared([key = to_store_key(prefix), handler = std::move(handler)](
                                     const Key& changed, const SharedValue& value) {
      if (changed.space == key.space && changed.name.starts_with(key.name)) handler(value);
    });
  });
}

// Reads the value at dispatch time, which coalesces rapid changes.
void Dispatcher::report_shared(node::Node& core, const swim::metadata::Changed& change) const {
  const swim::Agent* const agent = core.cluster().agent();
  if (shared_.empty() || !agent) return;
  const auto item = agent->shared().get(change.key);
  SharedValue value{change.key.name, {}, change.version.text(), change.version.writer, !item};
  if (item) value = to_shared_value(*item);
  shared_.call(change.key, value);
}

}  // namespace api

namespace {

Error no_backend_error() { return {Errc::kClosed, "the node was moved from", ""}; }
std::span<const std::byte> bytes(std::string_view text) { return std::as_bytes(std::span(text)); }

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

std::optional<SharedValue> Metadata::read() const {
  if (!backend_) return std::nullopt;
  return backend_->get({.is_metadata = true});
}

Subscription Metadata::watch(SharedHandler handler) {
  if (!backend_ || !handler) return {};
  return api::relay<SharedValue>(backend_->executor(), std::move(handler), [&](auto on_io) {
    return backend_->on_shared({.is_metadata = true}, std::move(on_io));
  });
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

std::optional<SharedValue> Kv::get(std::string_view key) const {
  if (!backend_) return std::nullopt;
  return backend_->get({.name = std::string(key)});
}

std::vector<std::string> Kv::keys(std::string_view prefix) const {
  if (!backend_) return {};
  return backend_->keys(prefix);
}

Subscription Kv::watch(std::string_view prefix, SharedHandler handler) {
  if (!backend_ || !handler) return {};
  return api::relay<SharedValue>(backend_->executor(), std::move(handler), [&](auto on_io) {
    return backend_->on_shared({.name = std::string(prefix)}, std::move(on_io));
  });
}

}  // namespace ginnel
