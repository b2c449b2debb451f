// The public Metadata handle.
#include <ginnel/metadata.h>

#include "api/metadata_backend.h"

namespace ginnel {
namespace {

Error no_backend_error() { return {Errc::kClosed, "the node or member was moved from", ""}; }

Subscription start_watch(api::MetadataBackend* backend, const api::MetadataKey& prefix,
                         SharedHandler handler) {
  if (!backend) return Subscription(no_backend_error());
  if (!handler) return Subscription(Error{Errc::kUsage, "the handler is empty", ""});
  return backend->watch(prefix, std::move(handler));
}

}  // namespace

Result<void, Error> Metadata::wait_synced(std::chrono::nanoseconds timeout) const {
  if (!backend_) return Fail(no_backend_error());
  return backend_->wait_synced(timeout);
}

Result<void, Error> Metadata::put(std::string_view key, std::span<const std::byte> value) {
  if (!backend_) return Fail(no_backend_error());
  return backend_->put(key, value);
}

Result<void, Error> Metadata::put(std::string_view key, std::string_view text) {
  return put(key, bytes_of(text));
}

Result<void, Error> Metadata::erase(std::string_view key) {
  if (!backend_) return Fail(no_backend_error());
  return backend_->erase(key);
}

Result<std::optional<SharedValue>, Error> Metadata::get(std::string_view key) const {
  if (!backend_) return Fail(no_backend_error());
  return backend_->get(key);
}

Result<std::vector<std::string>, Error> Metadata::keys(std::string_view prefix) const {
  if (!backend_) return Fail(no_backend_error());
  return backend_->keys(prefix);
}

Subscription Metadata::watch(std::string_view prefix, SharedHandler handler) {
  return start_watch(backend_, prefix, std::move(handler));
}

Result<void, Error> Metadata::publish(std::span<const std::byte> data) {
  if (!backend_) return Fail(no_backend_error());
  return backend_->put(std::nullopt, data);
}

Result<void, Error> Metadata::publish(std::string_view text) { return publish(bytes_of(text)); }

Result<std::optional<SharedValue>, Error> Metadata::read() const {
  if (!backend_) return Fail(no_backend_error());
  return backend_->get(std::nullopt);
}

Subscription Metadata::watch_published(SharedHandler handler) {
  return start_watch(backend_, std::nullopt, std::move(handler));
}

}  // namespace ginnel
