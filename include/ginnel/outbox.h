/// @file
/// Durable send: messages are stored on disk until the receiving application has handled them.
///
/// @code
///   auto outbox = node.open_outbox().value();
///   outbox.send("collector", "readings", "21.5").get().value();  // survives kill -9 from here on
/// @endcode
///
/// The receiver uses Node::on_message(). A message arrives at least once, always with the same
/// Message::id(). Messages to the same named peer and channel reach the handler in order. If it
/// fails, that message is retried with backoff, and later ones wait unless it was deferred.
///
/// A message becomes a *dead letter* if the handler calls Message::reject(), or after
/// OutboxOptions::max_deliveries, which by default limits only the jobs for `@any`. A delivery
/// counts if the handler fails, exceeds
/// SubscribeOptions::max_running_time or crashes its program, but not if the message never reaches
/// it. The count is a lower bound: in particular, the first crash can go uncounted while more than
/// 16 messages are in flight.
///
/// The threading rules are those of the Node. Each outbox has a thread for disk I/O, even with
/// Loop::kExternal. That thread runs no handlers.
#pragma once
#include <ginnel/future.h>
#include <ginnel/message.h>

#include <chrono>
#include <cstdint>

namespace ginnel {

/// A message whose TTL ended without an acknowledgment. It may have arrived nevertheless. The views
/// and `defer` are valid only until the handler returns.
struct Expired {
  std::string_view id;              ///< As returned by Outbox::send().
  std::string_view peer;            ///< As given by the sender.
  std::string_view channel;         ///< Channel name.
  std::span<const std::byte> data;  ///< Payload.
  Error error;  ///< The latest failure for this peer and channel, or else kTimeout.
  /// Keeps the message in the outbox until Delivery::complete(). Later reports may wait for that.
  std::function<Delivery()> defer;
  Headers headers = {};  ///< As given by the sender.
};

/// A message that the outbox has given up on. It counts against OutboxOptions::max_bytes, and does
/// not expire.
struct DeadLetter {
  std::string id;                    ///< As returned by Outbox::send().
  std::string peer;                  ///< As given by the sender.
  std::string channel;               ///< Channel name.
  std::vector<std::byte> data;       ///< Payload.
  std::uint32_t delivery_count = 0;  ///< See Message::delivery_count().
  std::string reason;                ///< As "E_CODE: text", with the handler's own error.
  Headers headers = {};              ///< As given by the sender.
};

/// Options for Node::open_outbox().
struct OutboxOptions {
  /// The SQLite file. Default: outbox.db in Options::dir. Attached and ephemeral nodes need a path.
  std::string path = {};
  /// The capacity. A message counts as its payload, headers, peer and channel names and 128 bytes.
  std::uint64_t max_bytes = std::uint64_t{256} << 20;
  /// Receives expired messages on the handler thread, possibly before open_outbox() ends. A
  /// message is deleted after the handler has returned, and is reported again after an exception or
  /// a crash. Without a handler, no message expires.
  std::function<void(const Expired&)> on_expired = {};
  /// The deliveries after which a message becomes a dead letter. Default: no limit for a named
  /// peer, and 20 for `@any`. The delay between them doubles from 0.1 s to 30 s, so 20 take about
  /// six minutes. A hang counts only after a max_running_time, and a crash counts for every message
  /// whose handler was running.
  std::uint32_t max_deliveries = 0;
};

/// Options for Outbox::send().
struct OutboxSendOptions {
  /// How long delivery is attempted, including time when the outbox is closed. Default: no limit.
  std::optional<std::chrono::nanoseconds> ttl = {};
  /// An id of up to 64 bytes, such as an order number, by which the receiver can also recognize a
  /// message that was stored twice. Default: a random one.
  std::string id = {};
  /// See headers.h. They are stored, and are the same in every redelivery.
  Headers headers = {};
};

/// Options for Outbox::dead_letters().
struct DeadLetterOptions {
  std::size_t limit = 100;  ///< The most dead letters to return.
};

namespace api {
class OutboxWorker;
}

/// A persistent queue of outgoing messages; see outbox.h. It may outlive its node, which closes it.
class GINNEL_EXPORT Outbox {
 public:
  /// For internal use; call Node::open_outbox().
  explicit Outbox(std::shared_ptr<api::OutboxWorker> worker);
  /// Move constructor.
  Outbox(Outbox&&) noexcept;
  /// Closes this outbox and takes over `other`.
  Outbox& operator=(Outbox&& other) noexcept;
  /// Calls close(), and waits for it.
  ~Outbox();

  /// Stores a message for `peer`, which is a name, an Id string, `@master` or `@any` (one
  /// consumer). The result is its id, once it has been synced to disk. Calls that are pending at
  /// the same time share a commit. Blocks only while 16 MiB of messages wait for the disk. A
  /// canceled call still stores the message.
  ///
  /// Errors: kLimit (the outbox is full), kFile (the disk is full or has failed, or the file is
  /// corrupt), kTooLarge (over 16 MiB), kUsage (invalid peer, channel, id, headers or TTL, or a TTL
  /// without OutboxOptions::on_expired), kClosed.
  Future<Result<std::string, Error>> send(const PeerRef& peer, std::string_view channel,
                                          std::span<const std::byte> data,
                                          const OutboxSendOptions& options = {});
  /// Overload for text.
  Future<Result<std::string, Error>> send(const PeerRef& peer, std::string_view channel,
                                          std::string_view text,
                                          const OutboxSendOptions& options = {});

  /// Returns the oldest dead letters. Errors of these three calls: kFile, kClosed.
  Future<Result<std::vector<DeadLetter>, Error>> dead_letters(
      const DeadLetterOptions& options = {});
  /// Sends the dead letters with this id again, ahead of newer messages, without a TTL and with
  /// a new count of deliveries. Returns how many there were.
  Future<Result<std::size_t, Error>> retry_dead_letter(std::string_view id);
  /// Deletes the dead letters with this id. Returns how many there were.
  Future<Result<std::size_t, Error>> remove_dead_letter(std::string_view id);

  /// Waits until each message sent so far, even by an earlier process, has been acknowledged, has
  /// been reported to OutboxOptions::on_expired, or is a dead letter.
  ///
  /// Errors: kReplyFailed (a message has become a dead letter since the previous flush), kTimeout
  /// (the messages stay stored; the text has the latest failure), kFile, kClosed.
  Future<Result<void, Error>> flush(std::chrono::nanoseconds timeout);
  /// Returns the number of stored messages, without the dead letters. After close(), returns the
  /// number left in the file.
  std::size_t pending() const;
  /// Returns how long the oldest of the pending() messages has been stored, or zero. Monitor this
  /// to notice a receiver that keeps failing.
  std::chrono::milliseconds oldest_age() const;
  /// Returns the latest failure to deliver a message, unless the outbox has been empty since.
  std::optional<Error> last_error() const;
  /// Commits pending calls and releases the file, even if it is canceled. Does not wait for
  /// delivery, which resumes when the file is opened again. Like Subscription::cancel(), it blocks
  /// while the expiry handler is running.
  Future<Result<void, Error>> close();

 private:
  std::shared_ptr<api::OutboxWorker> worker_;
};

}  // namespace ginnel
