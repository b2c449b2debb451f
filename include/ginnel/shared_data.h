/// @file
/// Replicated data, as used by `ginnel meta` and `ginnel kv`. Every node holds a full replica.
/// Changes propagate within seconds, and new nodes receive all existing data.
///
/// @code
///   node.kv().put("color", "blue").value();
///   if (const auto color = node.kv().get("color").value()) std::puts(color->text().c_str());
///   auto watch = node.kv().watch("co", [](const ginnel::SharedValue& v) { ... });  // by prefix
///   node.metadata().publish("a network-wide value").value();
/// @endcode
///
/// The last writer wins. A write with `expected_version` succeeds only if the local replica has
/// that version ("0" for absent). The check is local, so another node may still write concurrently.
/// Metadata and Kv are handles with the lifetime and thread safety of their Node.
///
/// A replica starts empty. Reads may miss keys until the first sync (see Kv::wait_synced()), and
/// writes wait up to 18 s for it.
///
/// Read errors: kUsage (gossip disabled), kClosed and, for a daemon client, those of
/// Node::attach().
///
/// Write errors: kUsage (empty key), kUnreachable (not synced), kClock (this clock is over 5
/// minutes from the other nodes', or went backwards), kTooLarge (key over 512 bytes, value over 1
/// MiB, or store full at 65536 keys or 128 MiB), kConflict (version mismatch), kUnknownKey (nothing
/// to erase), and the read errors. A failed write has no effect.
#pragma once
#include <ginnel/error.h>
#include <ginnel/export.h>
#include <ginnel/subscription.h>

#include <chrono>
#include <cstddef>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace ginnel {

namespace api {
class Backend;
}

/// A snapshot of a replicated value.
struct SharedValue {
  std::string key;              ///< Empty for the Metadata value.
  std::vector<std::byte> data;  ///< The value.
  std::string version;          ///< Can be passed as `expected_version`.
  std::string writer;           ///< Name of the node that wrote the value.
  bool deleted = false;         ///< Watches only; `data` is then empty.

  /// Returns a copy of `data` as a string.
  std::string text() const { return {reinterpret_cast<const char*>(data.data()), data.size()}; }
};

/// Receives changes to watched values.
using SharedHandler = std::function<void(const SharedValue&)>;

/// A single network-wide value, equivalent to pekonode's Publish and Read.
class GINNEL_EXPORT Metadata {
 public:
  /// For internal use; call Node::metadata().
  explicit Metadata(api::Backend* backend) : backend_(backend) {}

  /// Sets the value and returns its new version.
  Result<std::string, Error> publish(std::span<const std::byte> data,
                                     std::string_view expected_version = {});
  /// Overload for text.
  Result<std::string, Error> publish(std::string_view text, std::string_view expected_version = {});
  /// Returns the value from the local replica, or nullopt if none was published.
  Result<std::optional<SharedValue>, Error> read() const;
  /// Calls `handler` on the handler thread with the current value, if any, and then with changes.
  /// They may be coalesced, but the latest state is always reported, even after a daemon restart.
  Subscription watch(SharedHandler handler);

 private:
  api::Backend* backend_;  ///< Null if the Node was moved from.
};

/// The replicated key-value store.
class GINNEL_EXPORT Kv {
 public:
  /// For internal use; call Node::kv().
  explicit Kv(api::Backend* backend) : backend_(backend) {}

  /// Waits until this node has received the network's shared data, including the Metadata value.
  ///
  /// Errors: kTimeout, and the read errors.
  Result<void, Error> wait_synced(std::chrono::nanoseconds timeout) const;
  /// Sets a key and returns its new version.
  Result<std::string, Error> put(std::string_view key, std::span<const std::byte> value,
                                 std::string_view expected_version = {});
  /// Overload for text.
  Result<std::string, Error> put(std::string_view key, std::string_view text,
                                 std::string_view expected_version = {});
  /// Deletes a key and returns the version of the deletion.
  Result<std::string, Error> erase(std::string_view key, std::string_view expected_version = {});
  /// Returns the value from the local replica, or nullopt if the key is absent.
  Result<std::optional<SharedValue>, Error> get(std::string_view key) const;
  /// Returns the keys that start with `prefix`, in sorted order.
  Result<std::vector<std::string>, Error> keys(std::string_view prefix = {}) const;
  /// Like Metadata::watch(), for all keys that start with `prefix`.
  Subscription watch(std::string_view prefix, SharedHandler handler);

 private:
  api::Backend* backend_;
};

}  // namespace ginnel
