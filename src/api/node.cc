// Node forwards each call to its Backend, and moves handlers and callbacks to the handler thread.
// join(), open() and attach() are defined next to the drivers, in api/embedded/node_factory.cc.
#include <ginnel/node.h>

#include <span>

#include "api/backend.h"
#include "api/broker/endpoints.h"
#include "api/completion.h"
#include "base/peer_spec.h"
#include "node/node.h"

namespace ginnel {
namespace {

Error moved_from_error() { return {Errc::kClosed, "this Node was moved from", ""}; }

using CallKind = broker::Call::Kind;
using api::Callback;
using api::failure;
using api::make_future;
using api::on_handler_thread;

// The node ends a try_lock() itself, well within this time.
constexpr Nanoseconds kTryLockTimeout = 30s;
// How long subscribers() and responders() wait for the node to learn them.
constexpr Nanoseconds kDiscoveryTimeout = 10s;
static_assert(kAnyResponder == node::kAnyAlias);

std::vector<Failed> all_failed(const std::vector<std::string>& peers, const Error& error) {
  std::vector<Failed> out;
  for (const std::string& peer : peers) out.push_back({peer, error});
  return out;
}

Subscription rejected_subscription(const api::Backend* backend) {
  return Subscription(backend ? Error{Errc::kUsage, "the handler is empty", ""}
                              : moved_from_error());
}

void start_acked(api::Backend* backend, const std::vector<std::string>& peers,
                 std::string_view channel, ConstBytes data, Nanoseconds timeout,
                 Callback<std::vector<Failed>> done) {
  if (!backend) return done(all_failed(peers, moved_from_error()));
  backend->client().send_acked(peers, channel, data, timeout, std::move(done));
}

void start_request(api::Backend* backend, std::string_view peer, std::string_view channel,
                   ConstBytes data, Nanoseconds timeout, IfUnserved unserved,
                   Callback<Result<Message, Error>> done) {
  if (!backend) return done(Fail(moved_from_error()));
  const auto kind = unserved == IfUnserved::kWait ? CallKind::kWaitingRequest : CallKind::kRequest;
  backend->client().start(
      {0, kind, std::string(peer), std::string(channel), timeout,
       broker::make_payload(to_vector(data))},
      [name = std::string(channel), done = std::move(done)](broker::Completed result) {
        if (result.error) return done(Fail(*std::move(result.error)));
        done(Message::owning(result.peer, std::move(result.peer_name), name,
                             std::move(result.data)));
      });
}

void start_query(api::Backend* backend, std::string_view name, const broker::OutgoingQuery& query,
                 Callback<Result<QueryResult, Error>> done) {
  if (!backend) return done(Fail(moved_from_error()));
  ByteVector encoded;
  broker::append_query_data(encoded, query);
  backend->client().start(
      {0, CallKind::kQuery, "", std::string(name),
       std::min(query.options.timeout, broker::kTimeoutMax) + node::Lookup::kTimeoutForAll,
       broker::make_payload(std::move(encoded))},
      [done = std::move(done)](const broker::Completed& completed) {
        if (completed.error) return done(Fail(*completed.error));
        ConstBytes input = completed.data;
        const auto data = broker::pop_query_data(input);
        if (const auto* result = data ? std::get_if<QueryResult>(&*data) : nullptr)
          return done(*result);
        done(Fail(Error{Errc::kInternal, "malformed response from the daemon", "ginnel version"}));
      });
}

void request_endpoints(api::Backend* backend, std::string_view peer, Nanoseconds timeout,
                       Callback<Result<PeerEndpoints, Error>> done) {
  if (!backend) return done(Fail(moved_from_error()));
  if (peer.size() > broker::kPeerTextBytesMax)
    return done(Fail(Error{Errc::kUsage, "peer name exceeds 255 bytes", ""}));
  backend->client().calls().start(
      {0, CallKind::kRequest, std::string(peer), std::string(node::kEndpointsChannel), timeout},
      [done = std::move(done)](const broker::Completed& result) {
        if (result.error) return done(Fail(*result.error));
        done(broker::parse_endpoints(result.data));
      });
}

void start_stream(api::Backend* backend, std::string_view peer, std::string_view channel,
                  Nanoseconds timeout, Callback<Result<Stream, Error>> done) {
  if (!backend) return done(Fail(moved_from_error()));
  backend->client().open_stream(peer, channel, timeout, std::move(done));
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

// `timeout` is nullopt for try_lock().
CancelWait start_lock(api::Backend* backend, std::string_view name,
                      std::optional<Nanoseconds> timeout, Lock::OnLost on_lost,
                      Callback<Result<Lock, Error>> done) {
  if (!backend) {
    done(Fail(moved_from_error()));
    return [] {};
  }
  return backend->client().lock({.kind = timeout ? CallKind::kLock : CallKind::kTryLock,
                                 .channel = std::string(name),
                                 .timeout = timeout.value_or(kTryLockTimeout)},
                                std::move(done), std::move(on_lost));
}

Result<std::vector<Id>, Error> list_nodes(api::Backend* backend, CallKind kind,
                                          std::string_view channel) {
  if (!backend) return Fail(moved_from_error());
  const broker::Call call{.kind = kind, .channel = std::string(channel)};
  auto list = backend->client().query(call);
  for (Nanoseconds left = kDiscoveryTimeout;
       left > 0ns && !list && list.error().code == Errc::kHubUnreachable;
       left -= api::kConditionPollInterval) {
    backend->executor()->wait_until([] { return false; }, api::kConditionPollInterval,
                                    api::Executor::Handlers::kHold);
    list = backend->client().query(call);
  }
  if (!list) return Fail(list.error());
  std::vector<Id> out;
  for (Reader r(*list); const auto id = Id::parse(as_string_view(r.take(Id::kTextSize)));)
    out.push_back(*id);
  return out;
}

void close_and_warn(api::Backend& backend) {
  const auto failures = backend.close();
  if (!failures || failures->unreported == 0) return;
  backend.executor()->warn(
      "closed with undelivered messages: " + std::to_string(failures->unreported) +
      "; use flush(), close() or on_undelivered() to handle this");
}

Result<void, Error> administer(api::Backend* backend, const api::AdminRequest& request) {
  if (!backend) return Fail(moved_from_error());
  if (const auto done = backend->administer(request); !done) return Fail(done.error());
  return {};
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

Result<CloseReport, Error> Node::close(std::optional<std::chrono::nanoseconds> linger) {
  if (!impl_) return Fail(moved_from_error());
  if (in_handler()) {
    return Fail(Error{Errc::kUsage, "close() cannot wait for the handler that calls it",
                      "call stop(), and close the node when run() returns"});
  }
  const auto backend = impl_;
  const auto failures = backend->executor()->is_forked() ? std::nullopt : backend->close(linger);
  if (!failures) return Fail(api::node_closed_error());
  return CloseReport{failures->count, backend->unhandled() + backend->client().unread_streams()};
}

bool Node::drain(std::chrono::nanoseconds timeout) {
  return impl_ && !impl_->executor()->is_forked() && !in_handler() &&
         api::pin(impl_)->client().drain(timeout);
}

Id Node::id() const { return impl_ ? impl_->id() : Id(); }
std::string Node::name() const { return impl_ ? impl_->name() : ""; }

Result<void, Error> Node::send(std::string_view peer, std::string_view channel,
                               std::span<const std::byte> data, std::chrono::nanoseconds timeout) {
  if (!impl_) return Fail(moved_from_error());
  return impl_->client().send(broker::Send::Kind::kMessages, peer, channel, data, timeout);
}

Result<void, Error> Node::send(std::string_view peer, std::string_view channel,
                               std::string_view text, std::chrono::nanoseconds timeout) {
  return send(peer, channel, bytes_of(text), timeout);
}

Result<void, Error> Node::publish(std::string_view channel, std::span<const std::byte> data,
                                  std::chrono::nanoseconds timeout) {
  if (!impl_) return Fail(moved_from_error());
  return impl_->client().send(broker::Send::Kind::kPublish, {}, channel, data, timeout);
}

Result<void, Error> Node::publish(std::string_view channel, std::string_view text,
                                  std::chrono::nanoseconds timeout) {
  return publish(channel, bytes_of(text), timeout);
}

Result<std::vector<Id>, Error> Node::subscribers(std::string_view channel) const {
  return list_nodes(impl_.get(), CallKind::kSubscribers, channel);
}

Result<std::vector<Id>, Error> Node::responders(std::string_view channel) const {
  return list_nodes(impl_.get(), CallKind::kResponders, channel);
}

Result<void, Error> Node::flush(std::chrono::nanoseconds timeout) {
  if (!impl_) return Fail(moved_from_error());
  return api::pin(impl_)->client().flush(timeout);
}

Future<std::vector<Failed>> Node::send_acked(const std::vector<std::string>& peers,
                                             std::string_view channel,
                                             std::span<const std::byte> data,
                                             std::chrono::nanoseconds timeout) {
  return make_future<std::vector<Failed>>(
      impl_.get(), [peers](const Error& error) { return all_failed(peers, error); },
      [&](auto done) { start_acked(impl_.get(), peers, channel, data, timeout, std::move(done)); });
}

void Node::send_acked(const std::vector<std::string>& peers, std::string_view channel,
                      std::span<const std::byte> data, std::chrono::nanoseconds timeout,
                      std::function<void(std::vector<Failed>)> done) {
  start_acked(impl_.get(), peers, channel, data, timeout,
              on_handler_thread(impl_.get(), std::move(done)));
}

Result<void, Error> Node::send_datagram(std::string_view peer, std::string_view channel,
                                        std::span<const std::byte> data) {
  if (!impl_) return Fail(moved_from_error());
  const auto sent = impl_->client().query({0,
                                           CallKind::kDatagram,
                                           std::string(peer),
                                           std::string(channel),
                                           {},
                                           broker::make_payload(to_vector(data))});
  if (!sent) return Fail(sent.error());
  return {};
}

// Use the limit for the minimum MTU, since the path may change before the send.
std::size_t Node::max_datagram(std::string_view) const { return node::kDatagramBytesMax; }

Subscription Node::on_message(std::string_view channel,
                              std::function<void(const Message&)> handler) {
  if (!impl_ || !handler) return rejected_subscription(impl_.get());
  return impl_->client().subscribe({broker::Topic::Kind::kMessages, std::string(channel)},
                                   std::move(handler));
}

Subscription Node::observe(std::string_view channel, std::function<void(const Message&)> handler) {
  if (!impl_ || !handler) return rejected_subscription(impl_.get());
  return impl_->client().subscribe({.channel = std::string(channel), .is_observer = true},
                                   std::move(handler));
}

Future<Result<Message, Error>> Node::request(std::string_view peer, std::string_view channel,
                                             std::span<const std::byte> data,
                                             std::chrono::nanoseconds timeout,
                                             IfUnserved unserved) {
  return make_future<Result<Message, Error>>(impl_.get(), failure<Message>, [&](auto done) {
    start_request(impl_.get(), peer, channel, data, timeout, unserved, std::move(done));
  });
}

void Node::request(std::string_view peer, std::string_view channel, std::span<const std::byte> data,
                   std::chrono::nanoseconds timeout,
                   std::function<void(Result<Message, Error>)> done, IfUnserved unserved) {
  start_request(impl_.get(), peer, channel, data, timeout, unserved,
                on_handler_thread(impl_.get(), std::move(done)));
}

Future<Result<Message, Error>> Node::request(std::string_view peer, std::string_view channel,
                                             std::string_view text,
                                             std::chrono::nanoseconds timeout,
                                             IfUnserved unserved) {
  return request(peer, channel, bytes_of(text), timeout, unserved);
}

Result<std::unique_ptr<Inbox>, Error> Node::open_inbox(Inbox::Kind kind, std::string_view channel,
                                                       Inbox::ReadyFn ready) {
  if (!impl_ || !ready) return Fail(rejected_subscription(impl_.get()).status().error());
  const auto topic = kind == Inbox::Kind::kRequests ? broker::Topic::Kind::kRequests
                                                    : broker::Topic::Kind::kMessages;
  return impl_->client().open_inbox({topic, std::string(channel), kind == Inbox::Kind::kObserved},
                                    std::move(ready));
}

Subscription Node::on_request(std::string_view channel,
                              std::function<void(const Request&)> handler) {
  if (!impl_ || !handler) return rejected_subscription(impl_.get());
  return impl_->client().subscribe({broker::Topic::Kind::kRequests, std::string(channel)},
                                   [handler = std::move(handler)](const Message& request) {
                                     handler(static_cast<const Request&>(request));
                                   });
}

Future<Result<Stream, Error>> Node::open_stream(std::string_view peer, std::string_view channel,
                                                std::chrono::nanoseconds timeout) {
  return make_future<Result<Stream, Error>>(impl_.get(), failure<Stream>, [&](auto done) {
    start_stream(impl_.get(), peer, channel, timeout, std::move(done));
  });
}

void Node::open_stream(std::string_view peer, std::string_view channel,
                       std::chrono::nanoseconds timeout,
                       std::function<void(Result<Stream, Error>)> done) {
  start_stream(impl_.get(), peer, channel, timeout,
               on_handler_thread(impl_.get(), std::move(done)));
}

Future<Result<QueryResult, Error>> Node::query(std::string_view name,
                                               std::span<const std::byte> data,
                                               const QueryOptions& options) {
  return make_future<Result<QueryResult, Error>>(impl_.get(), failure<QueryResult>, [&](auto done) {
    start_query(impl_.get(), name, {options, to_vector(data)}, std::move(done));
  });
}

Subscription Node::on_query(std::string_view name, std::function<void(const Request&)> handler) {
  if (!impl_ || !handler) return rejected_subscription(impl_.get());
  return impl_->client().watch_queries(name, std::move(handler));
}

Future<Result<PeerEndpoints, Error>> Node::endpoints(std::string_view peer,
                                                     std::chrono::nanoseconds timeout) {
  return make_future<Result<PeerEndpoints, Error>>(
      impl_.get(), failure<PeerEndpoints>,
      [&](auto done) { request_endpoints(impl_.get(), peer, timeout, std::move(done)); });
}

std::optional<MasterInfo> Node::master() const {
  if (!impl_) return std::nullopt;
  return impl_->master();
}

Subscription Node::on_master(std::function<void(const std::optional<MasterInfo>&)> handler) {
  return watch_events(impl_.get(), broker::Watch::Kind::kMaster, std::move(handler));
}

Future<Result<void, Error>> Node::send_master(std::string_view channel,
                                              std::span<const std::byte> data,
                                              std::chrono::nanoseconds timeout) {
  return make_future<Result<void, Error>>(impl_.get(), failure<void>, [&](auto done) {
    start_acked(impl_.get(), {std::string(kMasterAlias)}, channel, data, timeout,
                [done = std::move(done)](std::vector<Failed> failed) {
                  if (failed.empty()) return done({});
                  done(Fail(std::move(failed.front().error)));
                });
  });
}

Future<Result<Lock, Error>> Node::lock(std::string_view name, std::chrono::nanoseconds timeout,
                                       Lock::OnLost on_lost) {
  return make_future<Result<Lock, Error>>(impl_.get(), failure<Lock>, [&](auto done) {
    start_lock(impl_.get(), name, timeout, std::move(on_lost), std::move(done));
  });
}

Future<Result<Lock, Error>> Node::try_lock(std::string_view name, Lock::OnLost on_lost) {
  return make_future<Result<Lock, Error>>(impl_.get(), failure<Lock>, [&](auto done) {
    start_lock(impl_.get(), name, std::nullopt, std::move(on_lost), std::move(done));
  });
}

CancelWait Node::lock(std::string_view name, std::chrono::nanoseconds timeout, Lock::OnLost on_lost,
                      std::function<void(Result<Lock, Error>)> done) {
  return start_lock(impl_.get(), name, timeout, std::move(on_lost),
                    on_handler_thread(impl_.get(), std::move(done)));
}

void Node::try_lock(std::string_view name, Lock::OnLost on_lost,
                    std::function<void(Result<Lock, Error>)> done) {
  start_lock(impl_.get(), name, std::nullopt, std::move(on_lost),
             on_handler_thread(impl_.get(), std::move(done)));
}

Subscription Node::on_stream(std::string_view channel, std::function<void(Stream)> handler) {
  if (!impl_ || !handler) return rejected_subscription(impl_.get());
  return impl_->client().listen(channel, std::move(handler));
}

Subscription Node::on_undelivered(std::function<void(const Undelivered&)> handler) {
  if (!impl_ || !handler) return rejected_subscription(impl_.get());
  return impl_->client().outgoing()->undelivered().add(
      impl_->executor(),
      [handler = std::move(handler)](const broker::Undelivered& lost, ConstBytes data) {
        handler({lost.sent ? Undelivered::Outcome::kUnknown : Undelivered::Outcome::kNotSent,
                 lost.peer, lost.peer_text, lost.channel, data, lost.error});
      });
}

Subscription Node::on_connection(std::function<void(ConnectionState)> handler) {
  return watch_events(impl_.get(), broker::Watch::Kind::kConnection, std::move(handler));
}

Subscription Node::on_path(std::function<void(const PeerInfo&)> handler) {
  return watch_events(impl_.get(), broker::Watch::Kind::kPaths, std::move(handler));
}

Subscription Node::on_member(std::function<void(const MemberInfo&)> handler) {
  return watch_events(impl_.get(), broker::Watch::Kind::kMembers, std::move(handler));
}

Subscription Node::on_writable(
    std::function<void(const Id& peer, std::string_view channel)> handler) {
  if (!impl_ || !handler) return rejected_subscription(impl_.get());
  return impl_->client().outgoing()->writable().add(impl_->executor(), std::move(handler));
}

std::vector<PeerInfo> Node::peers() const {
  if (!impl_) return {};
  return impl_->peers();
}

std::vector<HubInfo> Node::hubs() const {
  if (!impl_) return {};
  return impl_->hubs();
}

std::vector<MemberInfo> Node::members() const {
  if (!impl_) return {};
  return impl_->members();
}

std::map<std::string, std::string> Node::tags() const {
  if (!impl_) return {};
  return impl_->tags();
}

Result<std::string, Error> Node::invite(const Invitation& invitation, std::string_view passphrase) {
  constexpr std::uint32_t kUsesMax = 100'000;
  if (!impl_) return Fail(moved_from_error());
  if (invitation.uses == 0 || invitation.uses > kUsesMax || invitation.ttl <= 0s ||
      invitation.ttl > std::chrono::years(1))
    return Fail(Error{Errc::kUsage, "invite: uses must be 1 to 100000, and ttl 1 s to 1 year", ""});
  return impl_->administer({invitation, passphrase});
}

Result<void, Error> Node::cancel_invite(std::string_view token, bool revoke_nodes,
                                        std::string_view passphrase) {
  return administer(impl_.get(),
                    {api::AdminRequest::CancelInvite{token, revoke_nodes}, passphrase});
}

Result<void, Error> Node::revoke(std::string_view peer, std::string_view passphrase) {
  return administer(impl_.get(), {api::AdminRequest::Revoke{peer}, passphrase});
}

Result<void, Error> Node::tag(std::string_view peer, const std::map<std::string, std::string>& set,
                              const std::vector<std::string>& del, std::string_view passphrase) {
  return administer(impl_.get(), {api::AdminRequest::Tag{peer, set, del}, passphrase});
}

Result<void, Error> Node::rename(std::string_view peer, std::string_view name,
                                 std::string_view passphrase) {
  return administer(impl_.get(), {api::AdminRequest::Rename{peer, name}, passphrase});
}

Result<std::string, Error> Node::policy() {
  if (!impl_) return Fail(moved_from_error());
  return impl_->administer({api::AdminRequest::ShowPolicy{}});
}

Result<std::string, Error> Node::diff_policy(std::string_view toml) {
  if (!impl_) return Fail(moved_from_error());
  return impl_->administer({api::AdminRequest::DiffPolicy{toml}});
}

Result<void, Error> Node::apply_policy(std::string_view toml, std::chrono::seconds trial,
                                       std::string_view passphrase) {
  return administer(impl_.get(), {api::AdminRequest::ApplyPolicy{toml, trial}, passphrase});
}

Result<void, Error> Node::confirm_policy(std::string_view passphrase) {
  return administer(impl_.get(), {api::AdminRequest::ConfirmPolicy{}, passphrase});
}

Result<void, Error> Node::rollback_policy(std::string_view id, std::string_view passphrase) {
  return administer(impl_.get(), {api::AdminRequest::RollbackPolicy{id}, passphrase});
}

Result<void, Error> Node::add_admin_key(std::string_view root_key_file,
                                        const AdminKeyOptions& options) {
  return administer(impl_.get(), {api::AdminRequest::AddKey{root_key_file, options}});
}

Result<void, Error> Node::change_tags(const std::map<std::string, std::string>& set,
                                      const std::vector<std::string>& del) {
  if (!impl_) return Fail(moved_from_error());
  return impl_->change_tags(set, del);
}

std::optional<PathInfo> Node::path(std::string_view peer) const {
  if (!impl_) return std::nullopt;
  return impl_->path(peer);
}

std::vector<Attempt> Node::why(std::string_view peer) const {
  if (!impl_) return {};
  return impl_->reason(peer);
}

Metadata Node::metadata() { return Metadata(impl_ ? &impl_->metadata() : nullptr); }

bool Node::wait_online(std::chrono::nanoseconds timeout) {
  return impl_ && api::pin(impl_)->wait_online(timeout);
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

Result<void, Error> Node::poll(std::chrono::steady_clock::time_point until) {
  if (!impl_) return Fail(moved_from_error());
  return api::pin(impl_)->executor()->poll(until);
}

}  // namespace ginnel
