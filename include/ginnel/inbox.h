/// @file
/// Subscriptions for programs that have their own event loop, such as language bindings.
#pragma once
#include <ginnel/message.h>

namespace ginnel {

/// A subscription from which the application takes messages or requests when it is ready for them;
/// see Node::open_inbox(). Fairness, deadlines and Node::close() work as they do for handlers.
///
/// One thread at a time may take from it. Otherwise it is thread-safe, and may outlive the node.
class GINNEL_EXPORT Inbox {
 public:
  /// What an inbox receives.
  enum class Kind {
    kMessages,  ///< Like Node::on_message().
    kRequests,  ///< Like Node::on_request().
    kObserved,  ///< Like Node::observe().
  };
  /// Runs as a handler after the first arrival, and then after the first one that follows an
  /// unsuccessful take. Returns true to be called again after the other pending handlers.
  using ReadyFn = std::function<bool()>;
  /// Consecutive messages of one sender and channel. An acknowledged message has its own batch.
  struct Batch {
    Id from;                            ///< The sender.
    std::string from_name;              ///< May be empty.
    std::string channel;                ///< Channel name.
    std::string id;                     ///< See Message::id().
    std::vector<std::byte> data;        ///< The concatenated payloads.
    std::vector<std::uint32_t> ends;    ///< The offset in `data` at which each payload ends.
    std::uint32_t delivery_count = 1;   ///< See Message::delivery_count().
    std::vector<Headers> headers = {};  ///< Of each message. Empty if none has any.
    bool wants_ack = false;             ///< See Message::wants_ack().
  };
  /// How the processing of the last seen message ended.
  enum class Outcome {
    kCompleted,  ///< Successfully.
    kFailed,     ///< See Delivery::fail().
    kAborted,    ///< It was interrupted. The sender is told that the outcome is unknown.
    kRejected,   ///< See Delivery::reject().
  };

  /// Cancels the subscription. An unsettled batch counts as seen and failed.
  virtual ~Inbox() = default;

  /// Returns the next sender's messages, or nothing if there are none, if the previous batch has
  /// not been settled, or if they wait for a slot (SubscribeOptions::concurrency). Never waits for
  /// a message or the network.
  virtual std::optional<Batch> take() = 0;
  /// Confirms the first `seen` messages of the current batch to their sender, and puts the others
  /// back. Settle after each failure, and every few milliseconds, so that other senders get their
  /// turn.
  virtual void settle(std::size_t seen, Outcome outcome, std::string_view reason = {}) = 0;
  /// Instead of settle(): postpones the acknowledgment of the batch's first message, like
  /// Message::defer(), and puts the others back. Messages can thus be processed concurrently.
  /// Later batches have one message each.
  virtual Delivery defer() = 0;
  /// Returns the next request that can be answered in time, if any. Never blocks. Once requests
  /// miss their deadlines, the number that are taken and unanswered is limited for a while.
  virtual std::optional<Request> take_request() = 0;
  /// Like Subscription::cancel(). The next subscriber waits until the current batch is settled.
  virtual void cancel() = 0;
  /// See Subscription::missed().
  virtual std::uint64_t missed() const = 0;
};

}  // namespace ginnel
