// Shared data (ginnel/shared_data.h): the public handles, and how a core in this process serves
// them.
#include <ginnel/shared_data.h>

#include "api/node_impl.h"
#include "proto/swim/metadata/refusal.h"

namespace ginnel {
namespace api {
namespace {

using swim::metadata::Item;
using swim::metadata::Key;
using swim::metadata::Refusal;
using swim::metadata::Space;
using swim::metadata::Version;

Key key_of(const SharedKey& key) {
  return {key.published ? Space::kPublished : Space::kCommon, "", key.name};
}

SharedValue value_of(const Item& item) {
  return {item.key.name, item.value, item.version.text(), item.version.writer};
}

// False: `text` is not a version.
bool read_seen(std::string_view text, std::optional<Version>& seen) {
  if (text.empty()) return true;
  seen = Version::parse(text);
  return seen.has_value();
}

}  // namespace

// `write` gets the agent, the key and `if_seen`, and returns the new version or a Refusal.
template <class Write>
Result<std::string, Error> NodeImpl::write_shared(const SharedKey& key, std::string_view if_seen,
                                                  Write write) {
  std::optional<Version> seen;
  if (!read_seen(if_seen, seen))
    return Fail(Error{Errc::kUsage, "if_seen: no version of a value", ""});
  Result<std::string, Error> out = Fail(Error{Errc::kClosed, "the node is closed", ""});
  driver().with_core([&](node::Node& core, Instant now) {
    swim::Agent* const agent = core.cluster().agent();
    if (!agent) {
      out = Fail(Error{Errc::kUsage, "this node takes no part in gossip", ""});
      return;
    }
    const Result<Version, Refusal> done = write(*agent, now, key_of(key), seen);
    if (done) {
      out = done->text();
    } else {
      out = Fail(swim::metadata::refusal_error(done.error(), key_of(key)));
    }
  });
  return out;
}

Result<std::string, Error> NodeImpl::put(const SharedKey& key, ConstBytes data,
                                         std::string_view if_seen) {
  return write_shared(key, if_seen,
                      [&](swim::Agent& agent, Instant now, const Key& k, const auto& seen) {
                        return agent.put(now, k, data, seen);
                      });
}

Result<std::string, Error> NodeImpl::erase(const SharedKey& key, std::string_view if_seen) {
  return write_shared(key, if_seen,
                      [&](swim::Agent& agent, Instant now, const Key& k, const auto& seen) {
                        return agent.erase(now, k, seen);
                      });
}

std::optional<SharedValue> NodeImpl::get(const SharedKey& key) {
  std::optional<SharedValue> out;
  driver().with_core([&](node::Node& core, Instant) {
    const swim::Agent* const agent = core.cluster().agent();
    const auto item = agent ? agent->shared().get(key_of(key)) : std::nullopt;
    if (item) out = value_of(*item);
  });
  return out;
}

std::vector<std::string> NodeImpl::keys(std::string_view prefix) {
  std::vector<std::string> out;
  driver().with_core([&](node::Node& core, Instant) {
    const swim::Agent* const agent = core.cluster().agent();
    if (!agent) return;
    const Key first{Space::kCommon, "", std::string(prefix)};
    for (const Item& item : agent->shared().list(first)) out.push_back(item.key.name);
  });
  return out;
}

Subscription NodeImpl::on_shared(const SharedKey& prefix, SharedHandler handler) {
  return subscribe([&](Dispatcher& dispatcher, node::Node&) {
    return dispatcher.add_shared([key = key_of(prefix), handler = std::move(handler)](
                                     const Key& changed, const SharedValue& value) {
      if (changed.space == key.space && changed.name.starts_with(key.name)) handler(value);
    });
  });
}

// Reads the value only now: of several quick changes, the handler gets the last one.
void Dispatcher::report_shared(node::Node& core, const swim::metadata::Changed& change) const {
  const swim::Agent* const agent = core.cluster().agent();
  if (shared_.empty() || !agent) return;
  const auto item = agent->shared().get(change.key);
  SharedValue value{change.key.name, {}, change.version.text(), change.version.writer, !item};
  if (item) value = value_of(*item);
  shared_.call(change.key, value);
}

}  // namespace api

namespace {

Error gone() { return {Errc::kClosed, "the node was moved from", ""}; }
std::span<const std::byte> bytes(std::string_view text) { return std::as_bytes(std::span(text)); }

}  // namespace

Result<std::string, Error> Metadata::publish(std::span<const std::byte> data,
                                             std::string_view if_seen) {
  if (!backend_) return Fail(gone());
  return backend_->put({.published = true}, data, if_seen);
}

Result<std::string, Error> Metadata::publish(std::string_view text, std::string_view if_seen) {
  return publish(bytes(text), if_seen);
}

std::optional<SharedValue> Metadata::read() const {
  if (!backend_) return std::nullopt;
  return backend_->get({.published = true});
}

Subscription Metadata::watch(SharedHandler handler) {
  if (!backend_ || !handler) return {};
  return backend_->on_shared({.published = true}, std::move(handler));
}

Result<std::string, Error> Kv::put(std::string_view key, std::span<const std::byte> value,
                                   std::string_view if_seen) {
  if (!backend_) return Fail(gone());
  return backend_->put({.name = std::string(key)}, value, if_seen);
}

Result<std::string, Error> Kv::put(std::string_view key, std::string_view text,
                                   std::string_view if_seen) {
  return put(key, bytes(text), if_seen);
}

Result<std::string, Error> Kv::erase(std::string_view key, std::string_view if_seen) {
  if (!backend_) return Fail(gone());
  return backend_->erase({.name = std::string(key)}, if_seen);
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
  return backend_->on_shared({.name = std::string(prefix)}, std::move(handler));
}

}  // namespace ginnel
