/// @file
/// The network's key-value store, as used by `ginnel kv`. It is linearizable and durable, and is
/// served by the hubs. See docs/guides/kv.md.
///
/// @code
///   const auto revision = node.kv().put("color", "blue").value();
///   node.kv().put("color", "red", {.expected_revision = revision}).value();
///   if (const auto color = node.kv().get("color").value()) std::puts(color->text().c_str());
/// @endcode
///
/// A key is 1 to 512 bytes of UTF-8 without control characters, and a value is up to 128 KiB. Each
/// write has a *revision*, a number below 2^53 that exceeds those of all earlier writes. Revisions
/// are not consecutive, and concurrent writes to different keys can have the same one.
///
/// A call retries until its timeout, and never applies a write twice. Calls that overlap in time
/// may take effect in any order.
///
/// Common errors: kUnavailable (the store is unreachable or stopped), kDenied (access rules),
/// kUsage (invalid key), kTooLarge, kLimit (too many pending calls), kSharedSecret, kClosed and,
/// for a daemon client, those of Node::attach().
///
/// Write errors: kConflict, kFenced, kLimit (the store or its disk is full) and kOutcomeUnknown.
/// Only after kOutcomeUnknown can a failed write have an effect, even at a later time. That is also
/// the result of a canceled write.
#pragma once
#include <ginnel/error.h>
#include <ginnel/export.h>
#include <ginnel/future.h>
#include <ginnel/subscription.h>

#include <chrono>
#include <cstddef>
#include <optional>
#include <span>
#include <vector>

namespace ginnel {

namespace api {
class Backend;
class KvWatch;
}  // namespace api

/// The default timeout of a Kv call.
inline constexpr std::chrono::nanoseconds kKvTimeout = std::chrono::seconds(10);

/// A key and its value.
struct KvEntry {
  std::string key;              ///< The key.
  std::vector<std::byte> data;  ///< The value.
  std::uint64_t revision = 0;   ///< Of the key's latest write.
  bool deleted = false;         ///< Watches only; `data` is then empty.

  /// Returns a copy of `data` as a string.
  std::string text() const { return {reinterpret_cast<const char*>(data.data()), data.size()}; }
};

/// Options for Kv::get() and Kv::new_request_id().
struct KvReadOptions {
  std::chrono::nanoseconds timeout = kKvTimeout;  ///< How long to keep trying.
};

/// Options for Kv::put() and Kv::erase().
struct KvWriteOptions {
  /// Fail with kConflict unless the key has this revision. 0 means that it must be absent.
  std::optional<std::uint64_t> expected_revision = {};
  /// Lock::fence(), or 0 for none. Fail with kFenced if a newer token has written or deleted the
  /// key.
  std::uint64_t fence = 0;
  /// From Kv::new_request_id(). Repeating the same write with the same id, from any node, returns
  /// the first result instead of applying it again. Once the id is about 100,000 revisions old, or
  /// the store has moved, that result is kOutcomeUnknown.
  std::string request_id = {};
  std::chrono::nanoseconds timeout = kKvTimeout;  ///< How long to keep trying.
};

/// Options for Kv::list().
struct KvListOptions {
  std::string after = {};                         ///< Return only keys that sort after this one.
  std::size_t limit = 0;                          ///< The most entries to return, or 0 for all.
  std::chrono::nanoseconds timeout = kKvTimeout;  ///< How long to keep trying without progress.
};

/// Options for Kv::watch().
struct KvWatchOptions {
  /// Receives success once the current entries have been reported, an error when the watch is
  /// interrupted, and success again when it has resumed. Without it, errors are logged.
  std::function<void(const Result<void, Error>&)> on_status = {};
};

/// Entries, and the state of the store that they lead to.
struct KvEntries {
  std::vector<KvEntry> entries;  ///< By key in a list, and by revision in a watch.
  std::uint64_t revision = 0;    ///< They reflect exactly the writes up to this one.
};

/// A watch that the application reads at its own pace. Thread-safe; it may outlive its Node.
class GINNEL_EXPORT KvCursor {
 public:
  /// For internal use; call Kv::open_cursor().
  explicit KvCursor(std::shared_ptr<api::KvWatch> impl) : impl_(std::move(impl)) {}
  /// Move constructor.
  KvCursor(KvCursor&&) noexcept = default;
  ~KvCursor() { close(); }

  /// The first batch holds the current entries, and may be empty. Later calls wait for changes.
  /// See Kv::watch() for gaps. Only one call may be pending. Canceling it loses nothing.
  ///
  /// Errors: the common ones. After kUnavailable, kDenied or kNotRunning, call it again at once: it
  /// paces its retries, and returns a batch, possibly empty, when it has recovered.
  Future<Result<KvEntries, Error>> next();
  /// Makes a pending next(), and all later ones, fail with kClosed.
  void close();

 private:
  std::shared_ptr<api::KvWatch> impl_;
};

/// A handle to the store, with the lifetime and thread safety of its Node. See kv.h for errors.
class GINNEL_EXPORT Kv {
 public:
  /// For internal use; call Node::kv().
  explicit Kv(api::Backend* backend) : backend_(backend) {}

  /// Returns the key's entry, or nullopt if it is absent.
  Future<Result<std::optional<KvEntry>, Error>> get(std::string_view key,
                                                    const KvReadOptions& options = {}) const;

  /// Returns a snapshot of the entries whose keys start with `prefix`.
  Future<Result<KvEntries, Error>> list(std::string_view prefix,
                                        const KvListOptions& options = {}) const;

  /// Sets a key, and returns the revision once that is on disk.
  Future<Result<std::uint64_t, Error>> put(std::string_view key, std::span<const std::byte> value,
                                           const KvWriteOptions& options = {});
  /// Overload for text.
  Future<Result<std::uint64_t, Error>> put(std::string_view key, std::string_view text,
                                           const KvWriteOptions& options = {});

  /// Deletes a key, and returns the revision once that is on disk. Also fails with kUnknownKey.
  Future<Result<std::uint64_t, Error>> erase(std::string_view key,
                                             const KvWriteOptions& options = {});

  /// Returns a unique KvWriteOptions::request_id. It takes one round trip to the store.
  Future<Result<std::string, Error>> new_request_id(const KvReadOptions& options = {}) const;

  /// Calls `handler` on the handler thread with each entry whose key starts with `prefix`, and then
  /// with each change, in revision order. A watch outlasts outages and restarts. If it has missed
  /// changes, it reports the difference to the current state instead, including deletions.
  Subscription watch(std::string_view prefix, std::function<void(const KvEntry&)> handler,
                     const KvWatchOptions& options = {});
  /// Returns a watch without a handler.
  KvCursor open_cursor(std::string_view prefix);

 private:
  api::Backend* backend_;  ///< Null if the Node was moved from.
};

}  // namespace ginnel
