#include "api/client/client.h"

#include <ginnel/node.h>

#include "base/name_pattern.h"
#include "base/peer_spec.h"
#include "base/problem_ids.h"
#include "node/core/reserved_channels.h"
#include "node/node.h"
#include "node/routing/lookups.h"
#include "proto/wire/port_stream.h"

namespace ginnel::api {
namespace {

std::optional<Error> check_arguments(std::string_view peer, std::string_view channel,
                                     std::size_t bytes) {
  if (!broker::is_valid_channel(channel))
    return Error{Errc::kUsage, "a channel or lock name must be 1 to 64 bytes",
                 "control characters are not allowed"};
  if (node::is_reserved_channel(channel))
    return Error{Errc::kUsage, "the name " + std::string(channel) + " is reserved", ""};
  if (peer.size() > broker::kPeerTextBytesMax)
    return Error{Errc::kUsage, "peer name exceeds 255 bytes", ""};
  if (auto error = check_any_target(peer)) return error;
  if (bytes > wire::kMessageBytesMax)
    return Error{Errc::kTooLarge, "message exceeds 16 MiB", "send it on a stream instead"};
  return std::nullopt;
}

std::optional<Error> check_pattern(std::string_view pattern) {
  if (auto error = check_arguments({}, pattern, 0)) return error;
  return check_wildcards(pattern);
}

Error prefix_destination_error() {
  return {Errc::kUsage, "a name that ends in * is a prefix, which only a subscription can use", ""};
}

Error unacknowledged_error() {
  return {Errc::kTimeout, "some stream data has not been acknowledged yet", "it remains queued"};
}

template <class Notification>
void explain_errors(const Executor& executor, Notification& value) {
  if constexpr (requires { value.index(); }) {
    std::visit([&](auto& inner) { explain_errors(executor, inner); }, value);
  } else if constexpr (requires { *value.error; }) {
    if (value.error) value.error = executor.explain(*value.error);
  } else if constexpr (requires { value.error; }) {
    value.error = executor.explain(value.error);
  }
}

// Collects the results of one send_acked().
struct AckedResults {
  std::vector<std::optional<Failed>> results;  // each is written by one thread
  std::vector<Id> reached;                     // likewise
  std::atomic<std::size_t> remaining;
  std::function<void(AckResult)> done;

  void finish_one() {
    if (--remaining > 0) return;
    AckResult out;
    out.reached = std::move(reached);
    for (auto& result : results) {
      if (result) out.push_back(*std::move(result));
    }
    done(std::move(out));
  }
};

}  // namespace

std::optional<Error> check_message(std::string_view peer, std::string_view channel,
                                   std::size_t bytes) {
  return channel.ends_with('*') ? prefix_destination_error()
                                : check_arguments(peer, channel, bytes);
}

broker::Call status_call(const broker::StatusRequest& request) {
  return {.kind = broker::Call::Kind::kStatus,
          .timeout = node::Lookup::kTimeoutForAll,
          .data = broker::make_payload(broker::encode_call_data(request))};
}

Client::Client(std::shared_ptr<Executor> executor, Executor::Task transmit)
    : executor_(std::move(executor)),
      out_(std::make_shared<SendQueue>(executor_, std::move(transmit))),
      in_(std::make_shared<ReceiveQueue>(executor_, out_)),
      calls_(std::make_shared<CallTable>(executor_, out_)) {}

Result<void, Error> Client::send(SendQueue::Kind kind, std::string_view peer,
                                 std::string_view channel, ConstBytes data,
                                 const SendOptions& options) {
  if (auto error = check_message(peer, channel, data.size())) return Fail(*std::move(error));
  if (is_any_target(peer)) {
    return Fail(executor_->explain({Errc::kUsage,
                                    "only a request or an acknowledged message can go to @any",
                                    hints::kSendAcknowledged}));
  }
  std::string headers;
  if (!options.headers.empty()) {
    auto block = to_header_block(options.headers, data.size());
    if (!block) return Fail(block.error());
    headers = *std::move(block);
  }
  const Nanoseconds timeout = options.timeout;
  Result<void, Error> result;
  const auto attempt = [&] {
    result = out_->send(kind, peer, channel, data, headers);
    return result || result.error().code != Errc::kWouldBlock;
  };
  // Handlers must not run here, because the caller may hold a mutex that they take.
  if (attempt() || timeout <= 0ns ||
      executor_->wait_until(attempt, timeout, Executor::Handlers::kHold))
    return result;
  return Fail(Error{Errc::kTimeout, "the message was not sent: " + result.error().text,
                    "check that the receiver is reading"});
}

void Client::send_acked(const std::vector<std::string>& peers, std::string_view channel,
                        ConstBytes data, Nanoseconds timeout, const std::string& headers,
                        std::function<void(AckResult)> done, const CancelToken& token) {
  if (peers.empty()) return done({});
  const auto state = std::make_shared<AckedResults>();
  state->results.resize(peers.size());
  state->reached.resize(peers.size());
  state->remaining = peers.size();
  state->done = std::move(done);
  const broker::Payload payload = out_->copy(data);
  std::vector<std::uint64_t> ids;
  for (std::size_t i = 0; i < peers.size(); ++i) {
    ids.push_back(start({.kind = broker::Call::Kind::kAcked,
                         .peer = peers[i],
                         .channel = std::string(channel),
                         .timeout = timeout,
                         .data = payload,
                         .headers = headers},
                        [state, i, peer = peers[i]](const broker::Completed& result) {
                          if (result.error) state->results[i] = Failed{peer, *result.error};
                          state->reached[i] = result.peer;
                          state->finish_one();
                        }));
  }
  token->on_cancel([calls = calls_, ids = std::move(ids)] {
    for (const std::uint64_t id : ids) calls->cancel(id);
  });
}

std::uint64_t Client::start(broker::Call call, CallTable::Done done, const CancelToken& token) {
  using Kind = broker::Call::Kind;
  std::optional<Error> error;
  constexpr std::array kWithoutChannel{Kind::kSync, Kind::kOnline, Kind::kStatus,
                                       Kind::kSubscriptionsVersion, Kind::kVisible};
  if (std::ranges::count(kWithoutChannel, call.kind) == 0)
    error = check_arguments(call.peer, call.channel, call.data->size());
  if (!error && call.sends_parcel() && call.channel.ends_with('*'))
    error = prefix_destination_error();
  if (!error) return calls_->start(std::move(call), std::move(done), token);
  done({0, std::move(error)});
  return 0;
}

void Client::fetch(broker::Call call, ResultCallback<ByteVector> done, const CancelToken& token) {
  auto unwrap = [done = std::move(done)](broker::Completed result) {
    if (result.error) return done(Fail(*std::move(result.error)));
    done(std::move(result.data));
  };
  start(std::move(call), std::move(unwrap), token);
}

Result<ByteVector, Error> Client::query(broker::Call call, const std::stop_token& stop) {
  struct Slot {
    Result<ByteVector, Error> result = Fail(node_closed_error());
    std::atomic<bool> is_ready = false;
  };
  const auto slot = std::make_shared<Slot>();
  fetch(std::move(call), [this, slot](Result<ByteVector, Error> result) {
    if (!result && result.error().code == Errc::kTimeout) is_daemon_silent_ = true;
    slot->result = std::move(result);
    slot->is_ready = true;
    executor_->notify();
  });
  out_->transmit_now();
  const auto has_ended = [&] { return slot->is_ready || is_daemon_silent_; };
  const bool is_open =
      executor_->wait_or_stop(stop, has_ended, kWaitMax, Executor::Handlers::kHold);
  // A canceled attach closes the client next, which must not wait for the daemon either.
  if (stop.stop_requested()) is_daemon_silent_ = true;
  if (slot->is_ready) return std::move(slot->result);
  return Fail(is_open ? executor_->explain(daemon_timeout_error()) : node_closed_error());
}

Result<void, Error> Client::confirm_published(std::uint16_t port) {
  const auto synced = query({.channel = wire::port_channel(port)});
  if (synced) return {};
  const Errc code = synced.error().code;
  if (code == Errc::kNotRunning || code == Errc::kTimeout || code == Errc::kUnreachable) return {};
  return Fail(synced.error());
}

void Client::await_online(Instant deadline, ResultCallback<void> done, const CancelToken& token) {
  // The timer needs the number of the call, and lives for as long as the call's callback.
  const auto timer = std::make_shared<std::optional<Executor::Timer>>();
  auto answered = [timer, done = std::move(done)](const broker::Completed& result) {
    if (result.error) return done(Fail(*result.error));
    done({});
  };
  const std::uint64_t id =
      start({.kind = broker::Call::Kind::kOnline, .timeout = deadline - executor_->now()},
            std::move(answered), token);
  timer->emplace(executor_, deadline, [out = out_, id] { out->push(broker::Cancel{id}); });
}

void Client::lock(broker::Call call, CallTable::LockDone done, Lock::OnLost on_lost,
                  const CancelToken& token) {
  if (auto error = check_arguments({}, call.channel, 0)) return done(Fail(*std::move(error)));
  calls_->lock(std::move(call), std::move(done), std::move(on_lost), token);
}

Result<std::unique_ptr<Inbox>, Error> Client::open_inbox(const broker::Topic& topic,
                                                         Inbox::ReadyFn ready) {
  if (auto error = check_pattern(topic.channel)) return Fail(*std::move(error));
  auto inbox = in_->open_inbox(topic, std::move(ready));
  (void)query({});
  return inbox;
}

Subscription Client::subscribe(const broker::Topic& topic, Listener<Message>::Handler handler) {
  if (auto error = check_pattern(topic.channel)) return Subscription(*std::move(error));
  return confirm(in_->subscribe(topic, std::move(handler)));
}

Subscription Client::listen(std::string_view channel, Listener<Stream>::Handler handler) {
  if (channel.ends_with('*') || check_wildcards(channel))
    return Subscription(Error{Errc::kUsage, "a stream's channel cannot have wildcards", ""});
  if (auto error = check_arguments({}, channel, 0)) return Subscription(*std::move(error));
  return confirm(streams_->listen(channel, std::move(handler), StreamTable::Thread::kHandler));
}

Subscription Client::watch_events(WatchTable::Kind kind,
                                  Listener<WatchTable::Value>::Handler handler) {
  return confirm(watches_->watch_events(kind, std::move(handler)));
}

Subscription Client::watch_queries(std::string_view pattern, Listener<Request>::Handler handler) {
  if (auto error = check_pattern(pattern)) return Subscription(*std::move(error));
  return confirm(watches_->watch_queries(pattern, std::move(handler)));
}

Subscription Client::watch_values(const broker::Watch& watch, SharedHandler handler) {
  return confirm(watches_->watch_values(watch, std::move(handler)));
}

Subscription Client::confirm(Subscription subscription) {
  (void)query({});  // if the daemon is down, the subscription starts when it is back
  return subscription;
}

std::uint64_t Client::open_stream(std::string_view peer, std::string_view channel,
                                  Nanoseconds timeout, ResultCallback<Stream> done,
                                  StreamTable::Use use, const std::set<Id>& avoided,
                                  const CancelToken& token) {
  const std::string name(channel);
  std::string ids;
  for (const Id& id : avoided) ids += id.text();
  return start(
      {0, broker::Call::Kind::kOpenStream, std::string(peer), name, timeout,
       broker::make_payload(to_vector(bytes_of(ids)))},
      [streams = streams_, name, use, done = std::move(done)](const broker::Completed& result) {
        if (result.error) return done(Fail(*result.error));
        done(streams->adopt(result.call, {result.peer, {}, {}, {}}, name, result.early_bytes, use,
                            !result.data.empty()));
      },
      token);
}

void Client::flush(Nanoseconds timeout, ResultCallback<void> done, const CancelToken& token) {
  if (executor_->is_forked()) return done(Fail(node_closed_error()));
  executor_->retry(timeout, token,
                   [this, token, done = std::move(done), mark = out_->mark(),
                    are_streams_settled = streams_->until_settled()](bool is_last) {
                     const bool has_stream_data = !are_streams_settled();
                     if (!is_last && (has_stream_data || !out_->is_settled(mark))) return false;
                     // A failure is reported only once, so a canceled call must not take it.
                     if (!token->commit()) return true;
                     auto result = out_->take_failure(mark);
                     if (result)
                       result = has_stream_data ? Fail(unacknowledged_error())
                                                : streams_->take_failure();
                     done(std::move(result));
                     return true;
                   });
}

void Client::silence() {
  in_->close();
  executor_->mute();
  executor_->call([this] { calls_->abort(node_closed_error()); });
  while (executor_->run_handler()) {
  }
}

void Client::drain(Instant deadline, const ResultCallback<void>& done, const CancelToken& token) {
  if (executor_->is_muted()) return done(Fail(node_closed_error()));
  if (executor_->is_idle()) return done({});
  executor_->retry(deadline - executor_->now(), token, [=, this](bool is_last) {
    if (is_last) {
      done(Fail(Error{Errc::kTimeout, "the handlers are still busy", ""}));
    } else if (executor_->is_idle()) {
      // Fetches the messages that did not fit the receive window.
      start({}, [=, this](const broker::Completed&) { drain(deadline, done, token); }, token);
    } else {
      return false;
    }
    return true;
  });
}

SendQueue::Failures Client::close(const Linger& linger) {
  const auto is_settled = [&] {
    return in_->is_settled() && executor_->is_idle() && !watches_->has_open_queries();
  };
  const auto wait_for_sent = [&](Nanoseconds timeout) {
    linger.wait([this, mark = out_->mark()] { return out_->is_settled(mark); }, timeout);
  };
  streams_->stop_listening();
  in_->withdraw(broker::Topic::Kind::kRequests);
  watches_->withdraw_queries();
  // Keep receiving messages at first, or two nodes that close at once would wait for each other.
  wait_for_sent(linger.remaining() / 3);
  in_->withdraw(broker::Topic::Kind::kMessages);
  (void)query({});  // no delivery follows
  linger.wait(is_settled, linger.remaining() / 2);
  in_->close();
  // What handlers have started may still finish, and there must be time to send their replies. An
  // idle stream counts too, since its server may be computing the reply.
  linger.wait([&] { return is_settled() && !streams_->is_serving(); }, linger.remaining() * 3 / 4);
  wait_for_sent(linger.remaining());
  linger.wait(streams_->until_settled(), linger.remaining());
  linger.wait([&] { return !calls_->has_writes(); }, linger.remaining());
  streams_->close_all();
  (void)query({});
  executor_->call([this] {
    handle_disconnect(node_closed_error());
    closed_ = true;
  });
  if (unread_streams() > 0)
    executor_->warn("streams closed with unread data: " + std::to_string(unread_streams()));
  SendQueue::Failures failures = out_->failures();
  failures.count += streams_->losses().undelivered;
  failures.unreported += streams_->losses().unreported;
  return failures;
}

void Client::handle(broker::Notification notification) {
  if (closed_) return;
  is_daemon_silent_.store(false, std::memory_order_relaxed);
  explain_errors(*executor_, notification);
  std::visit(
      [this]<class Type>(Type& value) {
        if constexpr (std::same_as<Type, broker::Settled> ||
                      std::same_as<Type, broker::Undelivered>) {
          out_->handle(value);
        } else if constexpr (std::same_as<Type, broker::Deliver> ||
                             std::same_as<Type, broker::Missed> ||
                             std::same_as<Type, broker::Abandoned> ||
                             std::same_as<Type, broker::Recall> ||
                             std::same_as<Type, broker::Retract>) {
          in_->handle(std::move(value));
        } else if constexpr (std::same_as<Type, broker::Probe>) {
          out_->push(broker::Alive{});
        } else if constexpr (std::same_as<Type, broker::StreamNotification>) {
          streams_->handle(std::move(value));
        } else if constexpr (std::same_as<Type, broker::WatchEvent>) {
          watches_->handle(value);
        } else {
          calls_->handle(std::move(value));
        }
      },
      notification);
}

void Client::handle_disconnect(const Error& cause) {
  const Error reason = executor_->explain(cause);
  is_daemon_silent_ = false;
  out_->abort(reason);
  in_->handle_disconnect();
  calls_->abort(reason);
  streams_->abort(reason);
  watches_->handle_disconnect(reason);
}

void Client::handle_reconnect() {
  out_->reopen();
  in_->resubscribe();
  streams_->resubscribe();
  watches_->resubscribe();
}

}  // namespace ginnel::api
