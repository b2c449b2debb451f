/// @file
/// Incoming messages, requests and delivery failures.
#pragma once
#include <ginnel/error.h>
#include <ginnel/export.h>
#include <ginnel/id.h>

#include <atomic>
#include <cstddef>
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
  Delivery() = default;
  /// For internal use. The message is settled when the last owner of `failed` releases it.
  explicit Delivery(std::shared_ptr<std::atomic<bool>> failed) : failed_(std::move(failed)) {}
  /// Move constructor.
  Delivery(Delivery&&) noexcept = default;
  /// Fails this delivery and takes over `other`.
  Delivery& operator=(Delivery&& other) noexcept {
    fail();
    failed_ = std::move(other.failed_);
    return *this;
  }
  ~Delivery() { fail(); }

  /// Acknowledges the message. Later calls do nothing.
  void complete() { failed_.reset(); }
  /// Acts as if the handler had thrown an exception. Later calls do nothing.
  void fail() {
    if (const auto failed = std::exchange(failed_, nullptr)) *failed = true;
  }

 private:
  std::shared_ptr<std::atomic<bool>> failed_;
};

/// A received message. Its views are valid only until the handler returns, unless it was created by
/// owning(), as requests and replies are. In that case they are valid as long as any copy of the
/// message exists.
class GINNEL_EXPORT Message {
 public:
  /// Creates a message that owns its contents.
  static Message owning(const Id& from, std::string from_name, std::string channel,
                        std::vector<std::byte> data) {
    const auto owned = std::make_shared<const Owned>(
        Owned{std::move(from_name), std::move(channel), std::move(data)});
    Message out(from, owned->from_name, owned->channel, owned->data);
    out.owned_ = owned;
    return out;
  }
  /// Creates a message that borrows its contents. The last two arguments are for internal use.
  Message(const Id& from, std::string_view from_name, std::string_view channel,
          std::span<const std::byte> data, const std::function<Delivery()>* defer_fn = nullptr,
          bool acked = false)
      : from_(from),
        from_name_(from_name),
        channel_(channel),
        data_(data),
        defer_(defer_fn),
        wants_ack_(acked) {}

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
  /// Returns true if the message was sent with Node::send_acked().
  bool wants_ack() const { return wants_ack_; }
  /// Postpones the acknowledgment until Delivery::complete(). Meanwhile, later messages are
  /// delivered, but this one counts against the channel's 1 MiB receive queue. Call it only inside
  /// an on_message() handler. It does not extend the lifetime of the views.
  Delivery defer() const { return defer_ ? (*defer_)() : Delivery(); }

 private:
  Id from_;
  std::string_view from_name_;
  std::string_view channel_;
  struct Owned {
    std::string from_name;
    std::string channel;
    std::vector<std::byte> data;
  };
  std::span<const std::byte> data_;
  const std::function<Delivery()>* defer_;
  bool wants_ack_;
  std::shared_ptr<const Owned> owned_;  ///< Backing storage; null if borrowed.
};

/// A message that expects one reply, which may be sent from the handler or later from any thread.
/// Copies refer to the same request, which fails if the last copy is destroyed without a reply.
/// Thread-safe: if several threads reply, exactly one succeeds.
class GINNEL_EXPORT Request : public Message {
 public:
  /// Sends `data` as the reply, or fails the request if `code` is set.
  using ReplyFn =
      std::function<Result<void, Error>(std::optional<Errc> code, std::span<const std::byte> data)>;
  /// For internal use.
  Request(Message message, ReplyFn reply_fn)
      : Message(std::move(message)), state_(std::make_shared<State>(std::move(reply_fn))) {}

  /// Queues the reply and returns.
  ///
  /// Errors: kWouldBlock (16 MiB of replies to this peer are queued; see Node::on_writable()) and
  /// kTooLarge (16 MiB or more), which leave the request pending; kClosed (already answered, or the
  /// node is closed).
  Result<void, Error> reply(std::span<const std::byte> data) const {
    return state_->respond(std::nullopt, data);
  }
  /// Overload for text.
  Result<void, Error> reply(std::string_view text) const {
    return reply(std::as_bytes(std::span(text)));
  }
  /// Fails the request. The requester receives `code` if it is kDenied or kNotServed, and
  /// kReplyFailed otherwise. After kNotServed, the requester may send the request again.
  Result<void, Error> fail(Errc code = Errc::kReplyFailed) const {
    return state_->respond(code, {});
  }

 private:
  struct State {
    explicit State(ReplyFn reply_fn) : send(std::move(reply_fn)) {}
    ~State() { (void)respond(Errc::kReplyFailed, {}); }
    Result<void, Error> respond(std::optional<Errc> code, std::span<const std::byte> data) {
      const std::lock_guard lock(mutex);
      if (!send) return Fail(Error{Errc::kClosed, "the request was already answered", ""});
      auto out = send(code, data);
      const bool can_retry =
          !out && (out.error().code == Errc::kWouldBlock || out.error().code == Errc::kTooLarge);
      if (!can_retry) send = nullptr;
      return out;
    }
    std::mutex mutex;
    ReplyFn send;  ///< Empty once answered.
  };
  std::shared_ptr<State> state_;
};

/// A message that Node::send() accepted but whose delivery was not confirmed. The views are valid
/// only until the handler returns.
struct Undelivered {
  /// How far delivery progressed.
  enum class Outcome {
    kNotSent,  ///< No part of the message left this node.
    kUnknown,  ///< The message may have arrived.
  };
  Outcome outcome = Outcome::kNotSent;  ///< Whether it may have arrived.
  Id peer;                              ///< Nil if the name did not resolve.
  std::string_view peer_text;           ///< As given by the sender, or the Id.
  std::string_view channel;             ///< Channel name.
  std::span<const std::byte> data;      ///< Payload.
  Error error;                          ///< For example kUnknownPeer or kUnreachable.
};

/// A per-peer failure of Node::send_acked().
struct Failed {
  std::string peer;  ///< As given by the caller.
  Error error;       ///< Cause of the failure.
};

}  // namespace ginnel
