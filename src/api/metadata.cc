// The public Metadata handle.
#include <ginnel/metadata.h>

#include "api/metadata_backend.h"

namespace ginnel {
namespace {

Future<Result<void, Error>> write_metadata(api::MetadataBackend* backend,
                                           const api::MetadataKey& key,
                                           std::optional<ConstBytes> value) {
  return api::start_call<void>(backend, [&](const auto& done, const auto& token) {
    backend->write(key, value, done, token);
  });
}

Future<Result<std::optional<SharedValue>, Error>> read_metadata(api::MetadataBackend* backend,
                                                                const api::MetadataKey& key) {
  return api::start_call<std::optional<SharedValue>>(
      backend, [&](const auto& done, const auto& token) { backend->get(key, done, token); });
}

Subscription start_watch(api::MetadataBackend* backend, const api::MetadataKey& prefix,
                         SharedHandler handler) {
  if (!backend) return Subscription(api::moved_from_error());
  if (!handler) return Subscription(Error{Errc::kUsage, "the handler is empty", ""});
  return backend->watch(prefix, std::move(handler));
}

}  // namespace

Future<Result<void, Error>> Metadata::wait_synced(std::chrono::nanoseconds timeout) const {
  return api::start_call<void>(backend_, [&](const auto& done, const auto& token) {
    backend_->wait_synced(timeout, done, token);
  });
}

Future<Result<void, Error>> Metadata::put(std::string_view key, std::span<const std::byte> value) {
  return write_metadata(backend_, key, value);
}

Future<Result<void, Error>> Metadata::put(std::string_view key, std::string_view text) {
  return put(key, bytes_of(text));
}

Future<Result<void, Error>> Metadata::erase(std::string_view key) {
  return write_metadata(backend_, key, std::nullopt);
}

Future<Result<std::optional<SharedValue>, Error>> Metadata::get(std::string_view key) const {
  return read_metadata(backend_, key);
}

Future<Result<std::vector<std::string>, Error>> Metadata::keys(std::string_view prefix) const {
  return api::start_call<std::vector<std::string>>(
      backend_, [&](const auto& done, const auto& token) { backend_->keys(prefix, done, token); });
}

Subscription Metadata::watch(std::string_view prefix, SharedHandler handler) {
  return start_watch(backend_, prefix, std::move(handler));
}

Future<Result<void, Error>> Metadata::publish(std::span<const std::byte> data) {
  return write_metadata(backend_, std::nullopt, data);
}

Future<Result<void, Error>> Metadata::publish(std::string_view text) {
  return publish(bytes_of(text));
}

Future<Result<std::optional<SharedValue>, Error>> Metadata::read() const {
  return read_metadata(backend_, std::nullopt);
}

Subscription Metadata::watch_published(SharedHandler handler) {
  return start_watch(backend_, std::nullopt, std::move(handler));
}

}  // namespace ginnel
