/// @file
/// Incoming messages, requests and delivery failures.
#pragma once
#include <ginnel/error.h>
#include <ginnel/export.h>
#include <ginnel/headers.h>
#include <ginnel/id.h>
#include <ginnel/subscription.h>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace ginnel {

/// A message that is still being processed after its handler has returned; see Message::defer().
/// It may be moved to any thread and may outlive the node.
class [[nodiscard]] Delivery {
 public:
  /// For internal use.
  enum class Outcome { kCompleted, kFailed, kDeclined, kAborted, kRejected };
  /// For internal use: the messages that arrived together.
  class Batch {
   public:
    /// Records the outcome of one deferred message.
    virtual void settle(std::uint32_t index, Outcome outcome, std::string_view reason) = 0;

   protected:
    ~Batch() = default;
  };

  Delivery() = default;
  /// For internal use.
  Delivery(std::shared_ptr<Batch> batch, std::uint32_t index)
      : batch_(std::move(batch)), index_(index) {}
  /// Move constructor.
  Delivery(Delivery&&) noexcept = default;
  /// Fails this delivery and takes over `other`.
  Delivery& operator=(Delivery&& other) noexcept {
    fail();
    batch_ = std::move(other.batch_);
    index_ = other.index_;
    return *this;
  }
  ~Delivery() { fail(); }

  /// Acknowledges the message. After any of these calls, later ones do nothing.
  void complete() { settle(Outcome::kCompleted); }
  /// Acts as if the handler had thrown an exception. The sender's error, which is kReplyFailed,
  /// gets the first 255 bytes of `reason`, as it gets those of an exception's what().
  void fail(std::string_view reason = {}) { settle(Outcome::kFailed, reason); }
  /// Like fail(), but permanently, which makes a durable message a dead letter (see outbox.h).
  void reject(std::string_view reason = {}) { settle(Outcome::kRejected, reason); }
  /// Returns the message unprocessed. To leave it for the channel's next subscriber, cancel the
  /// subscription first and decline all later messages of that sender too. Otherwise the sender is
  /// told that it was not delivered, and that those which arrived with it may not have been.
  void decline() { settle(Outcome::kDeclined); }
  /// Tells the sender that processing was interrupted, so that the outcome is unknown.
  void abort() { settle(Outcome::kAborted); }

 private:
  void settle(Outcome outcome, std::string_view reason = {}) {
    if (const auto batch = std::exchange(batch_, nullptr)) batch->settle(index_, outcome, reason);
  }
  std::shared_ptr<Batch> batch_;
  std::uint32_t index_ = 0;
};

/// A received message. Its views are valid only until the handler returns, unless it was created by
/// owning(), as requests and replies are. In that case they are valid as long as any copy of the
/// message exists.
class GINNEL_EXPORT Message {
 public:
  /// Creates a message that owns its contents. The last argument is for internal use.
  static Message owning(const Id& from, std::string from_name, std::string channel,
                        std::vector<std::byte> data, std::string header_block = {}) {
    const auto owned = std::make_shared<const Owned>(
        Owned{std::move(from_name), std::move(channel), std::move(data), std::move(header_block)});
    Message out(from, owned->from_name, owned->channel, owned->data);
    out.header_block_ = owned->header_block;
    out.owned_ = owned;
    return out;
  }
  /// Creates a message that borrows its contents. The last five arguments are for internal use.
  Message(const Id& from, std::string_view from_name, std::string_view channel,
          std::span<const std::byte> data, const std::function<Delivery()>* defer_fn = nullptr,
          bool acked = false, std::string_view id = {}, std::uint32_t deliveries = 1,
          std::string_view header_block = {})
      : from_(from),
        from_name_(from_name),
        channel_(channel),
        id_(id),
        header_block_(header_block),
        data_(data),
        defer_(defer_fn),
        wants_ack_(acked),
        delivery_count_(deliveries) {}

  /// Returns the sender's Id.
  const Id& from() const { return from_; }
  /// Returns the sender's name, which may be empty.
  std::string_view from_name() const { return from_name_; }
  /// Returns the channel name.
  std::string_view channel() const { return channel_; }
  /// Returns the payload.
  std::span<const std::byte> data() const { return data_; }
  /// Returns a copy of the payload as a string.
  std::string text() const { return {reinterpret_cast<const char*>(data_.data()), data_.size()}; }
  /// Returns the value of the header with exactly this name, if there is one.
  std::optional<std::string_view> header(std::string_view name) const;
  /// Returns a copy of all headers.
  Headers headers() const;
  /// Returns true if there is at least one header.
  bool has_headers() const { return !header_block_.empty(); }
  /// Returns true if the message was sent with Node::send_acked().
  bool wants_ack() const { return wants_ack_; }
  /// Returns the id of a durable message, which is the same in every redelivery. It is empty for
  /// other messages.
  std::string_view id() const { return id_; }
  /// Returns how often a handler has been given this durable message, including this time and those
  /// that crashed their program; see outbox.h. It is 1 for other messages.
  std::uint32_t delivery_count() const { return delivery_count_; }
  /// Short for defer().reject().
  void reject(std::string_view reason = {}) const { defer().reject(reason); }
  /// Postpones the acknowledgment until Delivery::complete(). Meanwhile, later messages are
  /// delivered, but this one occupies its sender's window, and Node::close() waits for it. A
  /// durable one also occupies a slot; see SubscribeOptions::concurrency. Call it
  /// only inside an on_message() handler. It does not extend the lifetime of the views.
  Delivery defer() const { return defer_ ? (*defer_)() : Delivery(); }

 private:
  Id from_;
  std::string_view from_name_;
  std::string_view channel_;
  std::string_view id_;
  std::string_view header_block_;
  struct Owned {
    std::string from_name;
    std::string channel;
    std::vector<std::byte> data;
    std::string header_block;
  };
  std::span<const std::byte> data_;
  const std::function<Delivery()>* defer_;
  bool wants_ack_;
  std::uint32_t delivery_count_;
  std::shared_ptr<const Owned> owned_;  ///< Backing storage; null if borrowed.
};

/// Options for Request::reply().
struct ReplyOptions {
  Headers headers = {};  ///< See headers.h.
};

/// Options for Node::on_message() and Node::open_inbox(). They apply to durable messages (see
/// outbox.h), and not to observers or requests.
struct SubscribeOptions {
  /// How many durable messages may be unacknowledged at once; at least 1. Handlers still run one at
  /// a time, so a value above 1 needs Message::defer(). Producers send a job to `@any` to a
  /// subscription that has a free slot.
  std::uint32_t concurrency = 1;
  /// A durable message that is still unacknowledged this long after its handler started counts as
  /// a failed delivery, and is sent again. The handler is not interrupted, and keeps its slot until
  /// it ends. Zero means no limit.
  std::chrono::nanoseconds max_running_time = {};
};

/// A message that expects one reply, which may be sent from the handler or later from any thread.
/// Copies refer to the same request, which fails if the last copy is destroyed without a reply.
/// Thread-safe: if several threads reply, exactly one succeeds.
class GINNEL_EXPORT Request : public Message {
 public:
  /// Sends `data` as the reply, or fails the request if `error` is set.
  using ReplyFn = std::function<Result<void, Error>(
      const std::optional<Error>& error, std::span<const std::byte> data, const Headers& headers)>;
  /// For internal use: implements the methods of Request with the same names.
  class Caller {
   public:
    /// @cond
    virtual std::chrono::nanoseconds remaining() const = 0;
    virtual bool is_canceled() const = 0;
    virtual bool wait_canceled(std::chrono::nanoseconds timeout) const = 0;
    virtual Subscription on_cancel(std::function<void()> handler) = 0;
    /// @endcond

   protected:
    ~Caller() = default;
  };
  /// For internal use.
  Request(Message message, ReplyFn reply_fn, std::shared_ptr<Caller> caller)
      : Message(std::move(message)),
        state_(std::make_shared<State>(std::move(reply_fn), std::move(caller))) {}

  /// Returns the time left to reply before the requester's timeout, or zero. It allows for the
  /// network delay and does not depend on wall clocks. Use it as the timeout of nested requests.
  std::chrono::nanoseconds remaining() const { return state_->caller->remaining(); }

  /// Returns true if the requester has stopped waiting before the request was answered: it has
  /// canceled the call, timed out, closed or is known to be gone. The same holds once this program
  /// has lost its node. A handler can then return without a reply. It can poll this while it
  /// occupies the handler thread.
  bool is_canceled() const { return state_->caller->is_canceled(); }
  /// Blocks until is_canceled(), the request is answered or `timeout` has passed, and returns
  /// is_canceled(). It runs no handlers. For a gossip query, it returns at once.
  bool wait_canceled(std::chrono::nanoseconds timeout) const {
    return state_->caller->wait_canceled(timeout);
  }
  /// Calls `handler` once when is_canceled() becomes true, or soon if it already is. It runs on the
  /// handler thread, so it cannot interrupt a running handler. It suits a request that is answered
  /// after its handler has returned. A gossip query never calls it.
  Subscription on_cancel(std::function<void()> handler) const {
    if (!handler) return Subscription(Error{Errc::kUsage, "the handler is empty", ""});
    return state_->caller->on_cancel(std::move(handler));
  }

  /// Queues the reply and returns. This also succeeds if the request was canceled.
  ///
  /// Errors that leave the request pending: kWouldBlock (the send window is full; see
  /// Node::on_writable()), kTooLarge (over 16 MiB), kUsage (invalid headers, or any in the response
  /// to a gossip query). Otherwise: kClosed (already answered, or the node is closed).
  Result<void, Error> reply(std::span<const std::byte> data,
                            const ReplyOptions& options = {}) const {
    return state_->respond(std::nullopt, data, options.headers);
  }
  /// Overload for text.
  Result<void, Error> reply(std::string_view text, const ReplyOptions& options = {}) const {
    return reply(std::as_bytes(std::span(text)), options);
  }
  /// Fails the request. The requester receives `code` if it is kDenied, kNotServed or kRefused
  /// (overloaded), and kReplyFailed otherwise. The last two mean that the request had no effect, so
  /// it may be sent again.
  Result<void, Error> fail(Errc code = Errc::kReplyFailed) const {
    return state_->respond(Error{code, {}, {}}, {});
  }
  /// Fails the request with kReplyFailed. The requester receives Error::application_code, and the
  /// first 1,024 bytes of `text`, without control characters, as Error::text.
  Result<void, Error> fail(std::uint32_t application_code, std::string_view text) const {
    return state_->respond(Error{Errc::kReplyFailed, std::string(text), {}, application_code}, {});
  }

 private:
  struct State {
    State(ReplyFn reply_fn, std::shared_ptr<Caller> requester)
        : send(std::move(reply_fn)), caller(std::move(requester)) {}
    ~State() {
      if (send) (void)respond(Error{Errc::kReplyFailed, {}, {}}, {});
    }
    Result<void, Error> respond(const std::optional<Error>& error, std::span<const std::byte> data,
                                const Headers& headers = {}) {
      const std::lock_guard lock(mutex);
      if (!send) return Fail(Error{Errc::kClosed, "the request was already answered", ""});
      auto out = send(error, data, headers);
      const bool can_retry =
          !out && (out.error().code == Errc::kWouldBlock || out.error().code == Errc::kTooLarge ||
                   out.error().code == Errc::kUsage || out.error().code == Errc::kVersion);
      if (!can_retry) send = nullptr;
      return out;
    }
    std::mutex mutex;
    ReplyFn send;  ///< Empty once answered.
    const std::shared_ptr<Caller> caller;
  };
  std::shared_ptr<State> state_;
};

/// A message that Node::send() accepted but whose delivery was not confirmed. The views are valid
/// only until the handler returns.
struct Undelivered {
  /// How far delivery progressed.
  enum class Outcome {
    kNotSent,  ///< No application has received the message, and none will.
    kUnknown,  ///< The message may have arrived, or may still arrive, or its handler has failed.
  };
  Outcome outcome = Outcome::kNotSent;  ///< Whether it may have arrived.
  Id peer;                              ///< Nil if the name did not resolve.
  std::string_view peer_text;           ///< As given by the sender, or the Id.
  std::string_view channel;             ///< Channel name.
  std::span<const std::byte> data;      ///< Payload.
  Error error;                          ///< For example kUnknownPeer or kUnreachable.
  Headers headers = {};                 ///< As given by the sender.
};

/// A per-peer failure of Node::send_acked().
struct Failed {
  std::string peer;  ///< As given by the caller.
  Error error;       ///< Cause of the failure.
};

/// The result of Node::send_acked(): the list of its failures, which is empty on success.
struct AckResult : std::vector<Failed> {
  /// For each of the caller's peers, in order, the node that acknowledged the message, or else that
  /// of the last attempt. Nil if there was none. This shows whom `@any` has selected.
  std::vector<Id> reached;
};

}  // namespace ginnel
