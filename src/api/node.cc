// Node and its Diagnostics and Gossip handles forward each call to the Backend.
// join(), open() and attach() are defined next to the drivers, in api/embedded/node_factory.cc.
#include <ginnel/node.h>

#include <span>

#include "api/backend.h"
#include "api/broker/endpoints.h"
#include "api/completion.h"
#include "base/problems.h"
#include "node/messaging/message_sender.h"
#include "node/node.h"
#include "node/reporting/status_view.h"
#include "node/routing/lookups.h"

namespace ginnel {
namespace {

using CallKind = broker::Call::Kind;
using StatusKind = broker::StatusRequest::Kind;
using api::Callback;
using api::moved_from_error;
using api::start_call;

// The node ends a lock() that does not wait by itself, well within this time.
constexpr Nanoseconds kTryLockTimeout = 30s;
// How long subscribers() and responders() wait for the node to learn them.
constexpr Nanoseconds kDiscoveryTimeout = 10s;
static_assert(kAnyResponder == kAnyAlias);

AckResult all_failed(const std::vector<std::string>& peers, const Error& error) {
  AckResult out;
  out.reached.resize(peers.size());
  for (const std::string& peer : peers) out.push_back({peer, error});
  return out;
}

Subscription rejected_subscription(const api::Backend* backend) {
  return Subscription(backend ? Error{Errc::kUsage, "the handler is empty", ""}
                              : moved_from_error());
}

std::vector<Id> parse_ids(ConstBytes list) {
  std::vector<Id> out;
  for (Reader r(list); const auto id = Id::parse(as_string_view(r.take(Id::kTextSize)));)
    out.push_back(*id);
  return out;
}

template <class Event>
Subscription watch_events(api::Backend* backend, broker::Watch::Kind kind,
                          Callback<Event> handler) {
  if (!backend || !handler) return rejected_subscription(backend);
  return backend->client().watch_events(
      kind, [handler = std::move(handler)](const broker::WatchEvent::Value& value) {
        if (const auto* event = std::get_if<std::remove_cvref_t<Event>>(&value)) handler(*event);
      });
}

// For calls that the Broker answers at once, from the node's current state.
void poll_broker(api::Backend& backend, const broker::Call& call, Nanoseconds timeout,
                 bool (*is_transient)(Errc), const api::ResultCallback<ByteVector>& done,
                 const api::CancelToken& token) {
  const auto attempt = [&backend, call, token](api::ResultCallback<ByteVector> answered) {
    backend.client().fetch(call, std::move(answered), token);
  };
  api::repeat<ByteVector>(backend.executor(), backend.executor()->deadline_after(timeout),
                          is_transient, attempt, done, token);
}

Future<Result<std::vector<Id>, Error>> list_nodes(api::Backend* backend, CallKind kind,
                                                  std::string_view channel) {
  return start_call<std::vector<Id>>(backend, [&](auto done, const auto& token) {
    poll_broker(
        *backend, {.kind = kind, .channel = std::string(channel)}, kDiscoveryTimeout,
        [](Errc code) { return code == Errc::kHubUnreachable; },
        api::converting<ByteVector>(std::move(done), parse_ids), token);
  });
}

template <class T>
void fetch_status(api::Backend& backend, const broker::StatusRequest& request,
                  api::ResultCallback<T> done, const api::CancelToken& token) {
  backend.client().fetch(api::status_call(request),
                         api::converting<ByteVector>(std::move(done), broker::parse_call_data<T>),
                         token);
  backend.client().outgoing()->transmit_now();  // so that an embedded node's result is ready
}

template <class T>
Future<Result<T, Error>> start_status(api::Backend* backend, StatusKind kind,
                                      std::string_view peer = {}) {
  return start_call<T>(backend, [&](auto done, const auto& token) {
    fetch_status<T>(*backend, {kind, std::string(peer)}, std::move(done), token);
  });
}

void close_and_warn(api::Backend& backend) {
  const bool is_first = backend.begin_close();
  const auto failures = backend.close();
  if (!is_first || failures.unreported == 0) return;
  backend.executor()->warn(
      "closed with undelivered messages: " + std::to_string(failures.unreported) +
      "; use flush(), close() or on_undelivered() to handle this");
}

Result<broker::Topic, Error> make_topic(broker::Topic topic, const SubscribeOptions& options) {
  if (options.concurrency == 0)
    return Fail(Error{Errc::kUsage, "the concurrency must be at least 1", ""});
  if (options.max_running_time < 0ns)
    return Fail(Error{Errc::kUsage, "the longest running time must not be negative", ""});
  topic.concurrency = std::min(options.concurrency, broker::kConcurrencyMax);
  topic.max_running_time = std::min(options.max_running_time, broker::kTimeoutMax);
  return topic;
}

}  // namespace

Node::Node(std::unique_ptr<api::Backend> impl) : impl_(std::move(impl)) {}
Node::Node(Node&&) noexcept = default;

Node& Node::operator=(Node&& other) noexcept {
  Node previous(std::move(other));
  impl_.swap(previous.impl_);
  return *this;
}

Node::~Node() {
  if (!impl_) return;
  const auto executor = impl_->executor();
  if (executor->is_forked()) {
    // Leaked on purpose: its threads and descriptors belong to the parent.
    [[maybe_unused]] const auto* leaked = new std::shared_ptr(std::move(impl_));
  } else if (executor->in_handler()) {
    impl_->close_dependents();
    impl_->client().silence();
    executor->defer([backend = std::move(impl_)] { close_and_warn(*backend); });
  } else {
    close_and_warn(*impl_);
  }
}

Future<Result<CloseReport, Error>> Node::close(const CloseOptions& options) {
  const auto backend = impl_;
  const auto run = [backend] {
    const std::size_t undelivered = backend->close().count;
    return CloseReport{undelivered, backend->unhandled() + backend->client().unread_streams()};
  };
  return start_call<CloseReport>(backend.get(), [&](const auto& done, const auto& token) {
    if (in_handler()) {
      return done(Fail(Error{Errc::kUsage, "close() cannot wait for the handler that calls it",
                             "call stop(), and close the node when run() returns"}));
    }
    const std::stop_token stop = api::stop_on_cancel(token);
    if (backend->executor()->is_forked() || !backend->begin_close(options.linger, stop))
      return done(Fail(api::node_closed_error()));
    token->set_thread(backend->executor()->spawn(api::blocking_task(run, done, token)));
  });
}

Future<Result<void, Error>> Node::drain(std::chrono::nanoseconds timeout) {
  return start_call<void>(impl_.get(), [&](const auto& done, const auto& token) {
    if (in_handler())
      return done(
          Fail(Error{Errc::kUsage, "drain() cannot wait for the handler that calls it", ""}));
    impl_->client().drain(impl_->executor()->deadline_after(timeout), done, token);
  });
}

Id Node::id() const { return impl_ ? impl_->self().id : Id(); }
std::string Node::name() const { return impl_ ? impl_->self().name : ""; }

Result<void, Error> Node::send(const PeerRef& peer, std::string_view channel,
                               std::span<const std::byte> data, const SendOptions& options) {
  if (!impl_) return Fail(moved_from_error());
  return impl_->client().send(broker::Send::Kind::kMessages, peer.text(), channel, data, options);
}

Result<void, Error> Node::send(const PeerRef& peer, std::string_view channel, std::string_view text,
                               const SendOptions& options) {
  return send(peer, channel, bytes_of(text), options);
}

Result<void, Error> Node::publish(std::string_view channel, std::span<const std::byte> data,
                                  const SendOptions& options) {
  if (!impl_) return Fail(moved_from_error());
  return impl_->client().send(broker::Send::Kind::kPublish, {}, channel, data, options);
}

Result<void, Error> Node::publish(std::string_view channel, std::string_view text,
                                  const SendOptions& options) {
  return publish(channel, bytes_of(text), options);
}

Future<Result<void, Error>> Node::flush(std::chrono::nanoseconds timeout) {
  return start_call<void>(impl_.get(), [&](auto done, const auto& token) {
    impl_->client().flush(timeout, std::move(done), token);
  });
}

Future<AckResult> Node::send_acked(const std::vector<std::string>& peers, std::string_view channel,
                                   std::span<const std::byte> data,
                                   std::chrono::nanoseconds timeout,
                                   const SendAckedOptions& options) {
  return api::make_future<AckResult>(
      api::executor_of(impl_.get()),
      [peers](const Error& error) { return all_failed(peers, error); },
      [&](auto done, const auto& token) {
        if (!impl_) return done(all_failed(peers, moved_from_error()));
        const auto headers = api::to_header_block(options.headers, data.size());
        if (!headers) return done(all_failed(peers, headers.error()));
        impl_->client().send_acked(peers, channel, data, timeout, *headers, std::move(done), token);
      });
}

Future<AckResult> Node::send_acked(const std::vector<Id>& peers, std::string_view channel,
                                   std::span<const std::byte> data,
                                   std::chrono::nanoseconds timeout,
                                   const SendAckedOptions& options) {
  std::vector<std::string> texts;
  for (const Id& peer : peers) texts.push_back(peer.text());
  return send_acked(texts, channel, data, timeout, options);
}

Future<AckResult> Node::send_acked(std::initializer_list<PeerRef> peers, std::string_view channel,
                                   std::span<const std::byte> data,
                                   std::chrono::nanoseconds timeout,
                                   const SendAckedOptions& options) {
  std::vector<std::string> texts;
  for (const PeerRef& peer : peers) texts.emplace_back(peer.text());
  return send_acked(texts, channel, data, timeout, options);
}

Future<Result<void, Error>> Node::send_datagram(const PeerRef& peer, std::string_view channel,
                                                std::span<const std::byte> data) {
  return start_call<void>(impl_.get(), [&](auto done, const auto& token) {
    impl_->client().fetch({.kind = CallKind::kDatagram,
                           .peer = std::string(peer.text()),
                           .channel = std::string(channel),
                           .data = broker::make_payload(to_vector(data))},
                          api::discarding_value<ByteVector>(std::move(done)), token);
  });
}

// Use the limit for the minimum MTU, since the path may change before the send.
std::size_t Node::max_datagram(const PeerRef&) const { return node::kDatagramBytesMax; }

Subscription Node::on_message(std::string_view channel, std::function<void(const Message&)> handler,
                              const SubscribeOptions& options) {
  if (!impl_ || !handler) return rejected_subscription(impl_.get());
  const auto topic = make_topic({.channel = std::string(channel)}, options);
  if (!topic) return Subscription(topic.error());
  return impl_->client().subscribe(*topic, std::move(handler));
}

Subscription Node::observe(std::string_view channel, std::function<void(const Message&)> handler) {
  if (!impl_ || !handler) return rejected_subscription(impl_.get());
  return impl_->client().subscribe({.channel = std::string(channel), .is_observer = true},
                                   std::move(handler));
}

Future<Result<Message, Error>> Node::request(const PeerRef& peer, std::string_view channel,
                                             std::span<const std::byte> data,
                                             std::chrono::nanoseconds timeout,
                                             const RequestOptions& options) {
  const auto kind =
      options.if_unserved == IfUnserved::kWait ? CallKind::kWaitingRequest : CallKind::kRequest;
  return start_call<Message>(impl_.get(), [&](auto done, const auto& token) {
    auto headers = api::to_header_block(options.headers, data.size());
    if (!headers) return done(Fail(headers.error()));
    impl_->client().start(
        {.kind = kind,
         .peer = std::string(peer.text()),
         .channel = std::string(channel),
         .timeout = timeout,
         .data = impl_->client().outgoing()->copy(data),
         .headers = *std::move(headers)},
        [name = std::string(channel), done = std::move(done)](broker::Completed result) {
          if (result.error) return done(Fail(*std::move(result.error)));
          done(Message::owning(result.peer, std::move(result.peer_name), name,
                               std::move(result.data), std::move(result.headers)));
        },
        token);
  });
}

Future<Result<Message, Error>> Node::request(const PeerRef& peer, std::string_view channel,
                                             std::string_view text,
                                             std::chrono::nanoseconds timeout,
                                             const RequestOptions& options) {
  return request(peer, channel, bytes_of(text), timeout, options);
}

Result<std::unique_ptr<Inbox>, Error> Node::open_inbox(Inbox::Kind kind, std::string_view channel,
                                                       Inbox::ReadyFn ready,
                                                       const SubscribeOptions& options) {
  if (!impl_ || !ready) return Fail(rejected_subscription(impl_.get()).status().error());
  const auto received = kind == Inbox::Kind::kRequests ? broker::Topic::Kind::kRequests
                                                       : broker::Topic::Kind::kMessages;
  const auto topic =
      make_topic({received, std::string(channel), kind == Inbox::Kind::kObserved}, options);
  if (!topic) return Fail(topic.error());
  return impl_->client().open_inbox(*topic, std::move(ready));
}

Subscription Node::on_request(std::string_view channel,
                              std::function<void(const Request&)> handler) {
  if (!impl_ || !handler) return rejected_subscription(impl_.get());
  return impl_->client().subscribe({broker::Topic::Kind::kRequests, std::string(channel)},
                                   [handler = std::move(handler)](const Message& request) {
                                     handler(static_cast<const Request&>(request));
                                   });
}

Future<Result<Stream, Error>> Node::open_stream(const PeerRef& peer, std::string_view channel,
                                                std::chrono::nanoseconds timeout) {
  return start_call<Stream>(impl_.get(), [&](auto done, const auto& token) {
    impl_->client().open_stream(peer.text(), channel, timeout, std::move(done),
                                api::StreamTable::Use::kApplication, {}, token);
  });
}

Future<Result<std::optional<MasterInfo>, Error>> Node::master() const {
  return start_status<std::optional<MasterInfo>>(impl_.get(), StatusKind::kMaster);
}

Subscription Node::on_master(std::function<void(const std::optional<MasterInfo>&)> handler) {
  return watch_events(impl_.get(), broker::Watch::Kind::kMaster, std::move(handler));
}

Future<Result<Lock, Error>> Node::lock(std::string_view name, std::chrono::nanoseconds timeout,
                                       const LockOptions& options) {
  const bool waits = timeout != Nanoseconds::zero();
  return start_call<Lock>(impl_.get(), [&](auto done, const auto& token) {
    impl_->client().lock({.kind = waits ? CallKind::kLock : CallKind::kTryLock,
                          .channel = std::string(name),
                          .timeout = waits ? timeout : kTryLockTimeout},
                         std::move(done), options.on_lost, token);
  });
}

Subscription Node::on_stream(std::string_view channel, std::function<void(Stream)> handler) {
  if (!impl_ || !handler) return rejected_subscription(impl_.get());
  return impl_->client().listen(channel, std::move(handler));
}

Subscription Node::on_undelivered(std::function<void(const Undelivered&)> handler) {
  if (!impl_ || !handler) return rejected_subscription(impl_.get());
  return impl_->client().outgoing()->undelivered().add(
      impl_->executor(),
      [handler = std::move(handler)](const broker::Undelivered& lost, ConstBytes rest) {
        handler({lost.sent ? Undelivered::Outcome::kUnknown : Undelivered::Outcome::kNotSent,
                 lost.peer, lost.peer_text, lost.channel, wire::first_message(rest), lost.error,
                 wire::decode_headers(wire::first_headers(rest))});
      });
}

Subscription Node::on_connection(std::function<void(ConnectionState)> handler) {
  return watch_events(impl_.get(), broker::Watch::Kind::kConnection, std::move(handler));
}

Subscription Node::on_writable(
    std::function<void(const Id& peer, std::string_view channel)> handler) {
  if (!impl_ || !handler) return rejected_subscription(impl_.get());
  return impl_->client().outgoing()->writable().add(impl_->executor(), std::move(handler));
}

Metadata Node::metadata() { return Metadata(impl_ ? &impl_->metadata() : nullptr); }

Future<Result<void, Error>> Node::wait_online(std::chrono::nanoseconds timeout) {
  return start_call<void>(impl_.get(), [&](auto done, const auto& token) {
    api::Client* const client = &impl_->client();
    const Instant deadline = impl_->executor()->deadline_after(timeout);
    const auto attempt = [client, deadline, token](api::ResultCallback<void> answered) {
      client->await_online(deadline, std::move(answered), token);
    };
    // An attempt fails early while the daemon is down, and it may be back before the deadline.
    api::repeat<void>(
        impl_->executor(), deadline, [](Errc code) { return code != Errc::kClosed; }, attempt, done,
        token);
  });
}

// The version is fixed first, so that later subscriptions do not prolong the wait.
Future<Result<void, Error>> Node::wait_visible(std::chrono::nanoseconds timeout) {
  return start_call<void>(impl_.get(), [&](const auto& done, const auto& token) {
    api::Backend* const backend = impl_.get();
    const Instant deadline = backend->executor()->deadline_after(timeout);
    const auto await_version = [=](Result<ByteVector, Error> version) {
      if (!version) return done(Fail(version.error()));
      poll_broker(
          *backend, {.kind = CallKind::kVisible, .data = broker::make_payload(*std::move(version))},
          deadline - backend->executor()->now(), [](Errc code) { return code == Errc::kTimeout; },
          api::discarding_value<ByteVector>(done), token);
    };
    backend->client().fetch({.kind = CallKind::kSubscriptionsVersion}, await_version, token);
  });
}

void Node::run() {
  if (impl_) api::pin(impl_)->executor()->run();
}

void Node::stop() {
  if (impl_) impl_->executor()->stop();
}

void Node::post(std::function<void()> task) {
  if (!task) return;
  if (!impl_) return task();
  impl_->executor()->dispatch(impl_->executor().get(), std::move(task));
}

bool Node::in_handler() const { return impl_ && impl_->executor()->in_handler(); }

int Node::fd() const { return impl_ ? impl_->executor()->fd() : -1; }

std::optional<std::chrono::steady_clock::time_point> Node::next_deadline() const {
  if (!impl_) return std::nullopt;
  return impl_->executor()->next_deadline();
}

Result<void, Error> Node::poll(const PollOptions& options) {
  if (!impl_) return Fail(moved_from_error());
  return api::pin(impl_)->executor()->poll(options.until);
}

Future<Result<std::vector<PeerInfo>, Error>> Diagnostics::peers() const {
  return start_status<std::vector<PeerInfo>>(backend_, StatusKind::kPeers);
}

Future<Result<std::vector<HubInfo>, Error>> Diagnostics::hubs() const {
  return start_status<std::vector<HubInfo>>(backend_, StatusKind::kHubs);
}

Future<Result<PathInfo, Error>> Diagnostics::path(const PeerRef& peer) const {
  return start_status<PathInfo>(backend_, StatusKind::kPath, peer.text());
}

Subscription Diagnostics::on_path(std::function<void(const PeerInfo&)> handler) {
  return watch_events(backend_, broker::Watch::Kind::kPaths, std::move(handler));
}

Future<Result<std::vector<Attempt>, Error>> Diagnostics::why(const PeerRef& peer) const {
  using Attempts = std::vector<Attempt>;
  const auto word_fixes = [](Attempts attempts) {
    for (Attempt& attempt : attempts) {
      if (attempt.fix.empty()) attempt.fix = library_hint(attempt.remedy, attempt.remedy_arguments);
      hide_internal_hint(attempt.remedy, attempt.remedy_arguments);
    }
    return attempts;
  };
  return start_call<Attempts>(backend_, [&](auto done, const auto& token) {
    fetch_status<Attempts>(*backend_, {StatusKind::kWhy, std::string(peer.text())},
                           api::converting<Attempts>(std::move(done), word_fixes), token);
  });
}

Future<Result<PeerEndpoints, Error>> Diagnostics::endpoints(const PeerRef& peer,
                                                            const EndpointsOptions& options) {
  return start_call<PeerEndpoints>(backend_, [&](const auto& done, const auto& token) {
    if (peer.text().size() > broker::kPeerTextBytesMax)
      return done(Fail(Error{Errc::kUsage, "peer name exceeds 255 bytes", ""}));
    backend_->client().calls().start(
        {0, CallKind::kRequest, std::string(peer.text()), std::string(node::kEndpointsChannel),
         options.timeout},
        [done](const broker::Completed& result) {
          if (result.error) return done(Fail(*result.error));
          done(broker::parse_endpoints(result.data));
        },
        token);
  });
}

Future<Result<std::vector<Id>, Error>> Diagnostics::subscribers(std::string_view channel) const {
  return list_nodes(backend_, CallKind::kSubscribers, channel);
}

Future<Result<std::vector<Id>, Error>> Diagnostics::responders(std::string_view channel) const {
  return list_nodes(backend_, CallKind::kResponders, channel);
}

Future<Result<std::vector<MemberInfo>, Error>> Gossip::members() const {
  return start_status<std::vector<MemberInfo>>(backend_, StatusKind::kMembers);
}

Subscription Gossip::on_member(std::function<void(const MemberInfo&)> handler) {
  return watch_events(backend_, broker::Watch::Kind::kMembers, std::move(handler));
}

Future<Result<broker::TagMap, Error>> Gossip::tags() const {
  return start_status<broker::TagMap>(backend_, StatusKind::kTags);
}

Future<Result<void, Error>> Gossip::change_tags(const TagChanges& changes) {
  return start_call<void>(backend_, [&](auto done, const auto& token) {
    fetch_status<broker::TagMap>(*backend_,
                                 {StatusKind::kChangeTags, "", changes.set, changes.remove},
                                 api::discarding_value<broker::TagMap>(std::move(done)), token);
  });
}

Future<Result<QueryResult, Error>> Gossip::query(std::string_view name,
                                                 std::span<const std::byte> data,
                                                 const QueryOptions& options) {
  ByteVector encoded = broker::encode_call_data(broker::OutgoingQuery{options, to_vector(data)});
  return start_call<QueryResult>(backend_, [&](auto done, const auto& token) {
    backend_->client().fetch(
        {0, CallKind::kQuery, "", std::string(name),
         std::min(options.timeout, broker::kTimeoutMax) + node::Lookup::kTimeoutForAll,
         broker::make_payload(std::move(encoded))},
        api::converting<ByteVector>(std::move(done), broker::parse_call_data<QueryResult>), token);
  });
}

Subscription Gossip::on_query(std::string_view name, std::function<void(const Request&)> handler) {
  if (!backend_ || !handler) return rejected_subscription(backend_);
  return backend_->client().watch_queries(name, std::move(handler));
}

}  // namespace ginnel
