// The commands on their way from application threads to the I/O thread, and the send windows.
//
// The first command wakes the I/O thread. Messages that are sent before it gets to them join the
// same batch, so batching grows with the load and adds no delay. A batch occupies its window, and
// is retained, until it is settled. Thread-safe.
#pragma once
#include <list>
#include <tuple>

#include "api/broker/protocol.h"
#include "api/listener.h"
#include "base/message_pool.h"

namespace ginnel::api {

// Returns the header block for a message with this much data. Errors: kUsage, kTooLarge.
Result<std::string, Error> to_header_block(const Headers& headers, std::size_t data_bytes);

class SendQueue {
 public:
  using Kind = broker::Send::Kind;
  // How long a blocked send may stay asleep once its message fits.
  static constexpr Nanoseconds kUnblockDelayMax = 50ms;

  // `transmit` runs on the I/O thread. It reconnects if necessary, and passes on take().
  SendQueue(std::shared_ptr<Executor> executor, Executor::Task transmit)
      : executor_(std::move(executor)), transmit_(std::move(transmit)) {}

  // --- Any thread

  // Errors: kWouldBlock, or the reason for abort().
  Result<void, Error> send(Kind kind, std::string_view peer, std::string_view channel,
                           ConstBytes data, std::string_view headers = {});
  // Copies the data of a command into a reused buffer.
  broker::Payload copy(ConstBytes data) { return pool_->copy(data); }
  // `connection` is the one on which the request arrived.
  Result<void, Error> reply(const broker::Deliver& request, std::uint64_t connection,
                            const wire::Reply& reply);
  // How long the oldest reply to this requester has been queued behind others, or zero.
  Nanoseconds reply_delay(Instant now, const broker::Deliver& request) const;
  // A call that sends a parcel occupies its window until finish_call().
  Result<void, Error> call(broker::Call command);
  void finish_call(std::uint64_t call);
  // Removes a call that a hung daemon has not taken yet.
  void drop_call(std::uint64_t call);
  // For commands that are meaningless once the connection, by default the current one, is lost.
  void push(broker::Command command, std::optional<std::uint64_t> connection = {});
  std::uint64_t connection() const;
  // Hands the queued commands over before returning.
  void transmit_now() { executor_->call(transmit_); }

  // The state at the start of a flush.
  struct Mark {
    std::uint64_t last_call = 0;
    std::size_t known_failures = 0;
  };
  Mark mark() const;
  // Returns true once the batches that were queued at `mark` are settled.
  bool is_settled(const Mark& mark) const;
  // Returns the result of the flush. See Node::flush().
  Result<void, Error> take_failure(const Mark& mark);
  struct Failures {
    std::size_t count = 0;
    std::size_t unreported = 0;  // to any on_undelivered() handler
  };
  // Returns those since the last flush().
  Failures failures() const;
  // Each event is a report, and the part of its batch that starts with one message.
  ListenerList<broker::Undelivered, ConstBytes>& undelivered() { return undelivered_; }
  ListenerList<Id, std::string>& writable() { return writable_; }

  // --- I/O thread

  std::vector<broker::Command> take();
  void handle(const broker::Settled& settled);
  void handle(const broker::Undelivered& report);
  // Reports all unsettled messages, and rejects commands until reopen(). kClosed is permanent.
  void abort(const Error& reason);
  void reopen();

 private:
  using Guard = std::unique_lock<std::mutex>;
  // Calls have windows of their own.
  static constexpr Kind kCallKind = Kind::kCount;
  using WindowKey = std::tuple<Kind, std::string, std::string>;  // peer and channel
  struct Window {
    std::size_t bytes = 0;
    std::uint64_t last_call = 0;
    ByteVector* last_batch = nullptr;  // may grow while last_call > sealed_
    std::size_t wanted = 0;            // nonzero while a sender is blocked
    Id peer;
    std::list<Instant> replies_queued_at;
    Nanoseconds min_reply_time = broker::kTimeoutMax;  // until it was settled
  };
  struct KeyOrder {
    using is_transparent = void;
    using View = std::tuple<Kind, std::string_view, std::string_view>;
    bool operator()(const View& a, const View& b) const { return a < b; }
  };
  using Windows = std::map<WindowKey, Window, KeyOrder>;
  struct Batch {
    Windows::iterator window;
    broker::Payload bytes;
  };

  Result<Guard, Error> lock_if_open();
  Windows::iterator find_window(Kind kind, std::string_view peer, std::string_view channel);
  bool fits(Windows::iterator window, std::size_t size, std::size_t margin = 0) const;
  Error block(Windows::iterator window, std::size_t size);
  ByteVector& batch_for(Windows::iterator window, std::size_t size);
  void add_batch(Windows::iterator window, broker::Payload bytes, std::uint64_t delivery = 0);
  void charge(Windows::iterator window, std::size_t cost);
  void release(Windows::iterator window, std::size_t cost);
  void unblock(Guard& lock);
  void notify_later();
  void wake(Guard& lock);
  void trim_pool();

  const std::shared_ptr<Executor> executor_;
  const Executor::Task transmit_;
  const std::shared_ptr<MessagePool> pool_ = std::make_shared<MessagePool>();
  std::optional<Executor::Timer> trim_timer_;  // I/O thread only
  ListenerList<broker::Undelivered, ConstBytes> undelivered_;
  ListenerList<Id, std::string> writable_;

  mutable std::mutex mutex_;  // guards the members below
  std::optional<Error> error_;
  std::uint64_t connection_ = 0;
  std::vector<broker::Command> commands_;
  bool is_awake_ = false;
  Windows windows_;  // only those that are occupied or blocked
  std::vector<Windows::iterator> blocked_;
  std::optional<Executor::Timer> notify_timer_;
  std::map<std::uint64_t, Batch> batches_;  // by call
  std::map<std::uint64_t, std::pair<Windows::iterator, std::size_t>> call_costs_;
  std::size_t total_bytes_ = 0;
  std::uint64_t last_call_ = 0;
  std::uint64_t sealed_ = 0;  // batches up to this call accept no more messages
  std::size_t failed_ = 0;    // messages, ever
  std::size_t flushed_failures_ = 0;
  std::size_t unreported_ = 0;
  Error last_failure_;
};

}  // namespace ginnel::api
