// The application's side of messaging and locks, which is the same for embedded and attached nodes.
// A backend carries its commands to a Broker and brings the notifications back.
//
// Thread-safe. Completion callbacks run on the I/O thread or the calling one.
#pragma once
#include <ginnel/node.h>

#include "api/client/call_table.h"
#include "api/client/receive_queue.h"
#include "api/client/stream_table.h"
#include "api/client/watch_table.h"
#include "api/completion.h"

namespace ginnel::api {

// Returns the error that sending such a message would cause immediately.
std::optional<Error> check_message(std::string_view peer, std::string_view channel,
                                   std::size_t bytes);

broker::Call status_call(const broker::StatusRequest& request);

class Client {
 public:
  // See SendQueue for `transmit`.
  Client(std::shared_ptr<Executor> executor, Executor::Task transmit);

  const Executor& executor() const { return *executor_; }

  // --- Application threads

  Result<void, Error> send(SendQueue::Kind kind, std::string_view peer, std::string_view channel,
                           ConstBytes data, const SendOptions& options);
  void send_acked(const std::vector<std::string>& peers, std::string_view channel, ConstBytes data,
                  Nanoseconds timeout, const std::string& headers,
                  std::function<void(AckResult)> done, const CancelToken& token);
  // Returns the number of the call, or 0 if it is invalid.
  std::uint64_t start(broker::Call call, CallTable::Done done, const CancelToken& token = {});
  // Like start(), for a message that has passed check_message(). Sets Call::reports_acceptance if
  // there is an `accepted`.
  std::uint64_t start_durable(broker::Call call, CallTable::Done done,
                              std::function<void()> accepted) {
    call.reports_acceptance = accepted != nullptr;
    return calls_->start_durable(std::move(call), std::move(done), std::move(accepted));
  }
  // Like start(), if only the data of the result matters.
  void fetch(broker::Call call, ResultCallback<ByteVector> done, const CancelToken& token = {});
  // Blocks without running handlers, so it is only for calls that the Broker answers immediately.
  // Once one has gone unanswered, later ones do not wait until the daemon has sent something.
  Result<ByteVector, Error> query(broker::Call call, const std::stop_token& stop = {});
  // Completes when the node is online, or with the reason why it is not at `deadline`. Fails
  // earlier if the daemon is unreachable, or the Broker cannot hold the call.
  void await_online(Instant deadline, ResultCallback<void> done, const CancelToken& token);
  void lock(broker::Call call, CallTable::LockDone done, Lock::OnLost on_lost,
            const CancelToken& token = {});
  Result<std::unique_ptr<Inbox>, Error> open_inbox(const broker::Topic& topic,
                                                   Inbox::ReadyFn ready);
  // These return once the node has the subscription.
  Subscription subscribe(const broker::Topic& topic, Listener<Message>::Handler handler);
  Subscription listen(std::string_view channel, Listener<Stream>::Handler handler);
  // Waits until the node has this client's listener on `port`. Errors: kPortBusy, kPermission. If
  // the daemon is down, it reports a later refusal as a health problem instead.
  Result<void, Error> confirm_published(std::uint16_t port);
  Subscription watch_events(WatchTable::Kind kind, Listener<WatchTable::Value>::Handler handler);
  Subscription watch_queries(std::string_view pattern, Listener<Request>::Handler handler);
  Subscription watch_values(const broker::Watch& watch, SharedHandler handler);
  // Returns the call's number, as start() does.
  std::uint64_t open_stream(std::string_view peer, std::string_view channel, Nanoseconds timeout,
                            ResultCallback<Stream> done, StreamTable::Use use,
                            const std::set<Id>& avoided, const CancelToken& token = {});
  // See Node::flush() and Node::drain().
  void flush(Nanoseconds timeout, ResultCallback<void> done, const CancelToken& token);
  void drain(Instant deadline, const ResultCallback<void>& done, const CancelToken& token);
  const std::shared_ptr<SendQueue>& outgoing() const { return out_; }

  // Stops all handlers and fails the pending calls, before returning to the running handler.
  void silence();
  SendQueue::Failures close(const Linger& linger);
  std::size_t unhandled() const { return in_->unhandled(); }
  std::size_t unread_streams() const { return streams_->losses().unread; }
  std::optional<PeerIdentity> caller_at(const std::string& address) const {
    return streams_->caller_at(address);
  }

  // --- I/O thread

  // Like listen(), but does not wait, and `handler` runs on this thread.
  Subscription listen_on_io_thread(std::string_view channel, Listener<Stream>::Handler handler) {
    return streams_->listen(channel, std::move(handler), StreamTable::Thread::kIo);
  }
  void handle(broker::Notification notification);
  void handle_disconnect(const Error& cause);
  void handle_reconnect();
  CallTable& calls() { return *calls_; }

 private:
  Subscription confirm(Subscription subscription);

  const std::shared_ptr<Executor> executor_;
  // Shared with requests, subscriptions and locks, which may outlive the node.
  const std::shared_ptr<SendQueue> out_;
  const std::shared_ptr<ReceiveQueue> in_;
  const std::shared_ptr<CallTable> calls_;
  const std::shared_ptr<StreamTable> streams_ = std::make_shared<StreamTable>(executor_, out_);
  const std::shared_ptr<WatchTable> watches_ = std::make_shared<WatchTable>(executor_, out_);
  std::atomic<bool> is_daemon_silent_{false};
  bool closed_ = false;  // I/O thread only
};

}  // namespace ginnel::api
