/// @file
/// An eventually consistent store that gossip replicates to every member (`ginnel metadata`).
///
/// @code
///   ginnel::Metadata metadata = node.metadata();  // or Memberlist::metadata()
///   metadata.put("color", "blue").value();
///   if (const auto color = metadata.get("color").value()) std::puts(color->text().c_str());
///   auto watch = metadata.watch("co", [](const ginnel::SharedValue& v) { ... });  // by prefix
/// @endcode
///
/// Calls use the local replica, so they work without a hub, and every member can read every key.
/// Reads may be stale. Of two writes to a key, the later one by its writer's clock wins, so a
/// read-modify-write can lose updates even under a lock.
///
/// A write completes once it is on this member's disk, so it survives a crash. If it is canceled,
/// it may still take effect, and writes that overlap may do so in any order. Ephemeral nodes and
/// standalone members without a directory save nothing. Once replicated, an entry outlives its
/// writer.
///
/// Until its first sync, a peer reads from the copy that it saved earlier. A read that finds
/// nothing then fails with kUnavailable or kClock, after waiting for the sync in the member's first
/// 5 s.
///
/// Read errors: kUsage (gossip disabled), kWrongApp (a Memberlist whose app is not "ginnel"),
/// kClosed and, for a daemon client, those of Node::attach().
///
/// Write errors: kUsage (empty key), kDenied (access rules), kClock (this clock is over 5 minutes
/// from the other members'), kTooLarge (key over 512 bytes or value over 1 MiB), kLimit (keys or
/// tombstones fill the store or this writer's quota; the text says which), and the read errors. A
/// failed write has no effect, except with kFile (in effect, but not yet saved) or kClosed. In a
/// member's first 5 s, a write waits for the first sync, which checks the clock.
#pragma once
#include <ginnel/error.h>
#include <ginnel/export.h>
#include <ginnel/future.h>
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
class MetadataBackend;
}

/// A snapshot of a replicated value.
struct SharedValue {
  std::string key;              ///< Empty for the published value.
  std::vector<std::byte> data;  ///< The value.
  std::string version;          ///< Identifies the write: "UNIX_NANOSECONDS@WRITER".
  std::string writer;           ///< Name of the node that wrote the value.
  bool deleted = false;         ///< Watches only; `data` is then empty.

  /// Returns a copy of `data` as a string.
  std::string text() const { return {reinterpret_cast<const char*>(data.data()), data.size()}; }
};

/// Receives changes to watched values.
using SharedHandler = std::function<void(const SharedValue&)>;

/// A handle to the metadata store, with the lifetime and thread safety of its Node or Memberlist.
class GINNEL_EXPORT Metadata {
 public:
  /// For internal use; call Node::metadata() or Memberlist::metadata().
  explicit Metadata(api::MetadataBackend* backend) : backend_(backend) {}

  /// Waits until this member has once received everything that a synced member had. Until then,
  /// reads may miss keys. A hub or standalone member that finds none relies on what it has saved.
  ///
  /// Errors: kTimeout, kClock (clock skew keeps entries from this member), and the read errors.
  Future<Result<void, Error>> wait_synced(std::chrono::nanoseconds timeout) const;
  /// Sets a key.
  Future<Result<void, Error>> put(std::string_view key, std::span<const std::byte> value);
  /// Overload for text.
  Future<Result<void, Error>> put(std::string_view key, std::string_view text);
  /// Deletes a key. Its tombstone counts as a key against the limits for 48 hours.
  ///
  /// Errors: kUnknownKey (absent from the synced replica), and the write errors.
  Future<Result<void, Error>> erase(std::string_view key);
  /// Returns the value, or nullopt if the key is absent.
  Future<Result<std::optional<SharedValue>, Error>> get(std::string_view key) const;
  /// Returns the keys that start with `prefix`, which may be empty, in sorted order.
  Future<Result<std::vector<std::string>, Error>> keys(std::string_view prefix) const;
  /// Calls `handler` on the handler thread for each key that starts with `prefix`, and then with
  /// changes. They may be coalesced, but the latest state is always reported, even after a daemon
  /// restart.
  Subscription watch(std::string_view prefix, SharedHandler handler);

  /// Sets the one value that has no key, like pekonode's Publish.
  Future<Result<void, Error>> publish(std::span<const std::byte> data);
  /// Overload for text.
  Future<Result<void, Error>> publish(std::string_view text);
  /// Returns the published value, like pekonode's Read, or nullopt if there is none.
  Future<Result<std::optional<SharedValue>, Error>> read() const;
  /// Like watch(), for the published value.
  Subscription watch_published(SharedHandler handler);

 private:
  api::MetadataBackend* backend_;  ///< Null if the owner was moved from.
};

}  // namespace ginnel
