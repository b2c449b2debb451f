#include "api/broker/broker.h"

#include "api/broker/endpoints.h"
#include "base/problem_ids.h"
#include "base/reader.h"
#include "base/writer.h"
#include "node/coordination/kv/kv_service.h"
#include "node/coordination/master/lock_service.h"
#include "node/members/gossip/cluster.h"
#include "node/node.h"
#include "node/reporting/status_view.h"
#include "proto/wire/job_search.h"

namespace ginnel::broker {
namespace {

// Beyond this, the oldest reply that its requester has not read is dropped.
constexpr std::size_t kOwnRepliesMax = 4096;
// Far above any valid query. Bounds the memory for decoding one.
constexpr std::size_t kQueryDataBytesMax = std::size_t{16} << 10;
// Likewise for a change of tags, which may overflow into the metadata store.
constexpr std::size_t kStatusRequestBytesMax = std::size_t{2} << 20;
// Per client. Further calls fail at once, and the client repeats them.
constexpr std::size_t kOnlineWaitsMax = 1024;

Error node_full_error() {
  return {Errc::kLimit, "the programs on this node have queued 256 MiB of messages",
          "check for receivers that have stopped reading"};
}

std::optional<Error> offline_reason(const node::Node& core) {
  Error reason{Errc::kHubUnreachable, "no hub has responded yet", hints::kListHubs};
  for (const node::HubStatus& hub : core.status().hubs()) {
    if (hub.state == PeerState::kOnline && has_access_rules(core)) return std::nullopt;
    if (hub.diagnosis && reason.code == Errc::kHubUnreachable) reason = *hub.diagnosis;
  }
  return reason;
}

Result<CallData, Error> describe_path(node::Node& core, Instant now, const StatusRequest& request) {
  const auto id = core.resolve(request.peer);
  if (!id) return Fail(id.error());
  if (request.kind == StatusRequest::Kind::kWhy)
    return CallData(core.status().path_attempts(now, *id));
  if (const auto info = core.status().peer_info(now, *id)) return CallData(info->path);
  return Fail(Error{Errc::kUnknownPeer, "no peer is known as " + request.peer, hints::kListPeers});
}

Result<CallData, Error> answer_status(node::Node& core, Instant now, const StatusRequest& request) {
  using Kind = StatusRequest::Kind;
  switch (request.kind) {
    case Kind::kSelf: return CallData(PeerIdentity{core.self().id, core.self().name, {}, {}});
    case Kind::kPeers: return CallData(core.status().snapshot(now).peers);
    case Kind::kHubs: {
      std::vector<HubInfo> hubs;
      for (const node::HubStatus& hub : core.status().hubs())
        hubs.push_back({hub.id, hub.name, hub.state, hub.endpoint, hub.rtt});
      return CallData(std::move(hubs));
    }
    case Kind::kMembers: return CallData(core.cluster().members());
    case Kind::kMaster: return CallData(master_info(core, now));
    case Kind::kPath:
    case Kind::kWhy: return describe_path(core, now, request);
    case Kind::kChangeTags:
      if (auto changed = core.cluster().change_tags(now, request.set, request.del); !changed)
        return Fail(changed.error());
      break;
    case Kind::kTags:
    case Kind::kCount: break;
  }
  const swim::Agent* const agent = core.cluster().agent();
  return CallData(agent ? agent->tags() : TagMap());
}

}  // namespace

// Lost records may never come back, so they are not worth waiting for.
bool has_access_rules(const node::Node& core) {
  return !core.replication().is_incomplete() || core.replication().has_lost_records();
}

Broker::Broker(node::Node& core, PortBinder* binder)
    : core_(core),
      distributor_(core, std::bind_front(&Broker::notify, this)),
      streams_(core, binder, std::bind_front(&Broker::notify, this)) {
  for (const std::string_view channel : {node::kEndpointsChannel, node::kJobSearchChannel})
    core_.receiver().subscribe(channel, node::KcpStreamKind::kRequests);
}

Broker::ClientId Broker::connect(Sink sink, StreamBroker::User user) {
  Session& session = sessions_[++next_id_];
  session.sink = std::move(sink);
  streams_.connect(next_id_, user);
  return session.id = next_id_;
}

void Broker::disconnect(Instant now, ClientId id) {
  Session& session = sessions_.at(id);
  distributor_.disconnect(now, id);
  for (const auto& [call, core_call] : session.locks) core_.locks().abandon(now, core_call);
  std::erase_if(calls_, [&](const auto& entry) {
    if (entry.second.client != id) return false;
    core_.cancel(entry.first);
    unsettled_bytes_ -= entry.second.cost;
    return true;
  });
  for (const auto& [call, batch] : batches_) {
    if (batch.origin.client == id) orphaned_batches_.insert(call);
  }
  sessions_.erase(id);
  streams_.disconnect(id);
  watches_.disconnect(id);
}

// The messages of a program that has exited stay queued. If their receiver never reads, successive
// runs of that program would fill the node permanently, so such batches are evicted when space runs
// out.
bool Broker::reserve(std::size_t cost, std::size_t limit) {
  while (unsettled_bytes_ + cost > limit) {
    if (orphaned_batches_.empty()) return false;
    const std::uint64_t oldest = *orphaned_batches_.begin();
    core_.messages().cancel(oldest, node_full_error());
    settle(oldest);
  }
  unsettled_bytes_ += cost;
  return true;
}

// --- Commands

bool Broker::execute(Instant now, ClientId id, const Command& command) {
  return std::visit([&](const auto& value) { return apply(now, sessions_.at(id), value); },
                    command);
}

bool Broker::apply(Instant now, Session& session, const Send& send) {
  using Kind = node::Outgoing::Kind;
  const std::size_t cost = send.batch->size() + wire::kParcelOverheadBytes;
  node::Outgoing outgoing{send.kind == Send::Kind::kPublish ? Kind::kPublished : Kind::kBatch,
                          ++next_id_, send.peer, send.channel, send.batch};
  if (send.kind == Send::Kind::kReply) {
    // Replies cannot be rejected, so they have headroom that only a misbehaving client exhausts.
    const auto request =
        distributor_.take_request(now, session.id, send.delivery, wire::parse_reply(*send.batch));
    if (!request || !reserve(cost, 2 * kUnsettledBytesMax)) return false;
    outgoing = node::Outgoing::reply(*request, send.batch, outgoing.call);
  } else if (!reserve(cost, kUnsettledBytesMax)) {
    session.sink(Undelivered{{}, send.peer, send.channel, false, node_full_error(), send.batch});
    session.sink(Settled{send.call, {}});
    return true;
  }
  batches_.emplace(outgoing.call, Batch{{session.id, send.call, cost}, send.peer});
  core_.messages().submit(now, std::move(outgoing));
  return true;
}

// Tracks the call as next_id_, or fails it.
bool Broker::admit(Session& session, const Call& call) {
  const std::size_t cost = call.data->size() + call.headers.size() + kCallOverheadBytes;
  if (!reserve(cost, kUnsettledBytesMax)) {
    session.sink(Completed{call.call, node_full_error()});
    return false;
  }
  calls_.emplace(++next_id_, Origin{session.id, call.call, cost});
  session.calls[call.call] = next_id_;
  return true;
}

// A call with a timeout is held until the node is online. The Broker has no timers, so the client
// sends Cancel at its deadline, and then gets the current reason.
void Broker::await_online(Session& session, const Call& call) {
  const auto reason = offline_reason(core_);
  if (reason && call.timeout > 0ns && session.online_waits.size() < kOnlineWaitsMax) {
    session.online_waits.insert(call.call);
  } else {
    session.sink(Completed{call.call, reason});
  }
}

void Broker::end_online_waits() {
  for (auto& [id, session] : sessions_) {
    if (session.online_waits.empty() || offline_reason(core_)) continue;
    for (const std::uint64_t call : std::exchange(session.online_waits, {}))
      session.sink(Completed{call});
  }
}

bool Broker::start_kv_call(Instant now, Session& session, const Call& call) {
  auto operation = kv::parse_operation(*call.data);
  if (!operation || kv::is_administrative(*operation)) return false;
  const Nanoseconds delay = call.kind == Call::Kind::kDelayedKvRead ? kKvRetryDelay : 0ns;
  if (admit(session, call))
    core_.kv().client().start(now, next_id_, {*std::move(operation), call.timeout, delay});
  return true;
}

bool Broker::start_query(Instant now, Session& session, const Call& call) {
  const auto fail = [&](const Error& error) {
    session.sink(Completed{call.call, error});
    return true;
  };
  if (!core_.cluster().agent()) return fail({Errc::kUsage, "gossip is disabled on this node", ""});
  if (call.data->size() > kQueryDataBytesMax)
    return fail({Errc::kTooLarge, "the query exceeds 1024 bytes", "reduce the payload"});
  const auto query = parse_call_data<OutgoingQuery>(*call.data);
  if (!query) return false;
  const auto done = [this, client = session.id, id = call.call](QueryResult result) {
    notify(client, Completed{.call = id, .data = encode_call_data(std::move(result))});
  };
  // Responses from unknown members would be dropped.
  lookups_.run(core_.lookups(), now, {.wants_all = true},
               [=, this, client = session.id, query = *query](Instant at) {
                 const auto started = queries_.start(*core_.cluster().agent(), at, call.channel,
                                                     query.data, query.options, done);
                 if (!started) notify(client, Completed{call.call, started.error()});
               });
  return true;
}

bool Broker::start_status(Instant now, Session& session, const Call& call) {
  if (call.data->size() > kStatusRequestBytesMax) {
    session.sink(Completed{call.call, Error{Errc::kUsage, "the arguments exceed 2 MiB", ""}});
    return true;
  }
  const auto request = parse_call_data<StatusRequest>(*call.data);
  if (!request) return false;
  node::Lookup lookup;
  if (call.data->size() <= kQueryDataBytesMax) {  // the request is held during the lookup
    lookup.wants_all = request->kind == StatusRequest::Kind::kMembers;
    if (!request->peer.empty()) lookup.peers = {request->peer};
  }
  lookups_.run(core_.lookups(), now, lookup,
               [this, client = session.id, id = call.call, request](Instant at) {
                 const auto answer = answer_status(core_, at, *request);
                 if (!answer) return notify(client, Completed{id, answer.error()});
                 notify(client, Completed{.call = id, .data = encode_call_data(*answer)});
               });
  return true;
}

void Broker::send_datagram(Instant now, ClientId client, const Call& call) {
  node::Lookup lookup;
  if (call.data->size() <= node::kDatagramBytesMax) lookup.peers = {call.peer};
  lookups_.run(core_.lookups(), now, lookup, [=, this](Instant at) {
    const auto sent = core_.messages().send_datagram(at, call.peer, call.channel, *call.data);
    notify(client, Completed{call.call, sent ? std::nullopt : std::optional(sent.error())});
  });
}

void Broker::start_call(Instant now, Session& session, const Call& call) {
  using Kind = node::Outgoing::Kind;
  if (!admit(session, call)) return;
  const bool waits = call.kind == Call::Kind::kWaitingRequest;
  core_.messages().submit(
      now, {.kind = call.is_acked() ? Kind::kAcked : Kind::kRequest,
            .call = next_id_,
            .peer_text = call.peer,
            .channel = call.channel,
            .payload = call.data,
            .deadline = now + call.timeout,
            .unserved = waits ? node::WhenUnserved::kWait : node::WhenUnserved::kFail,
            .durable = call.durable,
            .reports_acceptance = call.reports_acceptance,
            .headers = call.headers,
            .history = call.history});
}

bool Broker::apply(Instant now, Session& session, const Call& call) {
  using Kind = Call::Kind;
  if (node::is_private_channel(call.channel)) return false;
  switch (call.kind) {
    case Kind::kSync:
      session.sink(Completed{call.call, streams_.refusal(session.id, call.channel)});
      break;
    case Kind::kOnline: await_online(session, call); break;
    case Kind::kAcked:
    case Kind::kRepeatedJob:
    case Kind::kRequest:
    case Kind::kWaitingRequest: start_call(now, session, call); break;
    case Kind::kDatagram: send_datagram(now, session.id, call); break;
    case Kind::kSubscribers:
    case Kind::kResponders: session.sink(list_listeners(now, call)); break;
    case Kind::kLock:
    case Kind::kTryLock:
    case Kind::kProvisionalLock:
    case Kind::kProvisionalTryLock: {
      if (session.locks.contains(call.call)) return false;
      node::LockOptions options{
          .name = call.channel,
          .try_only = call.kind == Kind::kTryLock || call.kind == Kind::kProvisionalTryLock,
          .allow_provisional =
              call.kind == Kind::kProvisionalLock || call.kind == Kind::kProvisionalTryLock};
      if (!options.try_only) options.timeout = call.timeout;
      calls_.emplace(++next_id_, Origin{session.id, call.call});
      session.locks[call.call] = next_id_;
      core_.locks().acquire(now, next_id_, std::move(options));
      break;
    }
    case Kind::kOpenStream: streams_.open(now, session.id, call); break;
    case Kind::kKvRead:
    case Kind::kKvWrite:
    case Kind::kDelayedKvRead: return start_kv_call(now, session, call);
    case Kind::kQuery: return start_query(now, session, call);
    case Kind::kStatus: return start_status(now, session, call);
    case Kind::kSubscriptionsVersion: {
      ByteVector version(sizeof(std::uint64_t));
      Writer(version).u64le(core_.subscriptions().version());
      session.sink(Completed{.call = call.call, .data = std::move(version)});
      break;
    }
    case Kind::kVisible: session.sink(check_visible(now, call)); break;
    case Kind::kCount: return false;
  }
  return true;
}

Completed Broker::check_visible(Instant now, const Call& call) const {
  const node::Subscriptions& subscriptions = core_.subscriptions();
  // A greater version is from before a restart of the daemon.
  const std::uint64_t version = std::min(Reader(*call.data).u64le(), subscriptions.version());
  if (subscriptions.is_visible(now, version)) return {call.call};
  Error pending{Errc::kTimeout, "the hubs have not confirmed the subscriptions", ""};
  if (const auto reason = offline_reason(core_))
    pending.text += "; this node is offline: " + reason->text;
  return {call.call, std::move(pending)};
}

Completed Broker::list_listeners(Instant now, const Call& call) const {
  const auto kind = call.kind == Call::Kind::kResponders ? node::KcpStreamKind::kRequests
                                                         : node::KcpStreamKind::kMessages;
  const auto listeners = core_.subscriptions().known_listeners(now, {kind, call.channel});
  if (!listeners) return {call.call, listeners.error()};
  std::string ids;
  for (const Id& id : *listeners) ids += id.text();
  return {.call = call.call, .data = to_vector(bytes_of(ids))};
}

bool Broker::apply(Instant now, Session& session, const Subscribe& subscribe) {
  return distributor_.subscribe(now, session.id, subscribe);
}

bool Broker::apply(Instant now, Session& session, const Unsubscribe& unsubscribe) {
  distributor_.unsubscribe(now, session.id, unsubscribe.subscription);
  return true;
}

bool Broker::apply(Instant now, Session& session, const Begin& begin) {
  distributor_.begin(now, session.id, begin.delivery);
  return true;
}

bool Broker::apply(Instant now, Session& session, const Alive&) {
  distributor_.handle_alive(now, session.id);
  return true;
}

bool Broker::apply(Instant now, Session& session, const Settle& settle) {
  return distributor_.settle(now, session.id, settle);
}

bool Broker::apply(Instant, Session& session, const HandlerFailed& failed) {
  return distributor_.report_failure(session.id, failed);
}

bool Broker::apply(Instant now, Session& session, const Cancel& cancel) {
  if (session.online_waits.erase(cancel.call) > 0)
    session.sink(Completed{cancel.call, offline_reason(core_)});
  streams_.cancel_open(session.id, cancel.call);
  if (const auto call = session.calls.extract(cancel.call)) {
    unsettled_bytes_ -= calls_.extract(call.mapped()).mapped().cost;
    core_.cancel(call.mapped());
  }
  const auto lock = session.locks.extract(cancel.call);
  if (lock.empty()) return true;
  calls_.erase(lock.mapped());
  if (cancel.let_expire) {
    core_.locks().abandon(now, lock.mapped());
  } else {
    core_.locks().release(now, lock.mapped());
  }
  return true;
}

bool Broker::apply(Instant, Session& session, const StreamCommand& command) {
  return streams_.execute(session.id, command);
}

bool Broker::apply(Instant now, Session& session, const Watch& watch) {
  return watches_.execute(now, session.id, watch);
}

bool Broker::apply(Instant now, Session&, const Respond& response) {
  if (swim::Agent* const agent = core_.cluster().agent())
    agent->respond(now, response.ticket, response.data);
  return true;
}

// --- Events

void Broker::serve_endpoints(Instant now, const Id& peer) {
  const std::string text = describe_endpoints(core_.local_endpoints());
  const Payload reply = make_payload(wire::encode_reply({.data = bytes_of(text)}));
  while (const auto request = core_.receiver().take(now, peer, node::kEndpointsChannel,
                                                    node::KcpStreamKind::kRequests))
    send_own_reply(now, *request, reply);
}

// A peer learns only about its own jobs, so this needs no access rule.
void Broker::serve_job_searches(Instant now, const Id& peer) {
  while (const auto request = core_.receiver().take(now, peer, node::kJobSearchChannel,
                                                    node::KcpStreamKind::kRequests)) {
    const auto search = wire::parse_job_search(request->data);
    if (!search) {
      core_.receiver().reject(*request, wire::MessageNack::Code::kDenied);
      continue;
    }
    const node::Flow flow{peer, {node::KcpStreamKind::kMessages, search->channel}};
    ByteVector found;
    for (const std::uint64_t label : search->labels)
      found.push_back(std::byte{distributor_.has_job(flow, label)});
    send_own_reply(now, *request, make_payload(wire::encode_reply({.data = found})));
  }
}

void Broker::send_own_reply(Instant now, const node::IncomingParcel& request, Payload reply) {
  if (own_replies_.size() == kOwnRepliesMax)
    core_.messages().cancel(own_replies_.extract(own_replies_.begin()).value(), node_full_error());
  own_replies_.insert(++next_id_);
  core_.messages().submit(now, node::Outgoing::reply(request, std::move(reply), next_id_));
}

void Broker::handle(Instant now, const node::Event& event) {
  lookups_.handle(now, event);
  // A node is online once it has a hub and the access rules, which can arrive in either order.
  if (std::holds_alternative<node::HubChanged>(event) ||
      std::holds_alternative<node::PolicyChanged>(event))
    end_online_waits();
  const auto* ready = std::get_if<node::RequestReady>(&event);
  if (ready && ready->channel == node::kEndpointsChannel) return serve_endpoints(now, ready->from);
  if (ready && ready->channel == node::kJobSearchChannel)
    return serve_job_searches(now, ready->from);
  if (const auto* gossip = std::get_if<node::GossipEvent>(&event)) queries_.handle(gossip->event);
  if (const auto* settled = std::get_if<node::BatchSettled>(&event)) {
    own_replies_.erase(settled->call);
    settle(settled->call);
  } else if (const auto* lost = std::get_if<node::Undelivered>(&event)) {
    const auto it = batches_.find(lost->call);
    if (it == batches_.end()) return;
    notify(it->second.origin.client, Undelivered{lost->peer, lost->peer_text, lost->channel,
                                                 lost->sent, lost->error, lost->batch});
  } else if (const auto* acked = std::get_if<node::AckCompleted>(&event)) {
    complete({.call = acked->call,
              .error = acked->error,
              .peer = acked->peer,
              .was_delivered = acked->was_delivered,
              .is_rejected = acked->is_rejected});
  } else if (const auto* request = std::get_if<node::RequestCompleted>(&event)) {
    if (!request->reply) return complete({request->call, request->reply.error()});
    complete({.call = request->call,
              .peer = request->peer,
              .peer_name = peer_name(core_, now, request->peer),
              .data = *request->reply,
              .headers = request->headers});
  } else if (const auto* granted = std::get_if<node::LockGranted>(&event)) {
    const auto it = calls_.find(granted->call);
    if (it != calls_.end())
      notify(it->second.client, Granted{it->second.call, granted->fence, granted->until});
  } else if (const auto* ended = std::get_if<node::LockEnded>(&event)) {
    complete({ended->call, ended->reason});
  } else if (const auto* stored = std::get_if<node::KvCompleted>(&event)) {
    if (!stored->response) return complete({stored->call, stored->response.error()});
    complete({.call = stored->call, .data = *stored->response});
  } else if (const auto* progressed = std::get_if<node::KvProgressed>(&event)) {
    const auto it = calls_.find(progressed->call);
    if (it != calls_.end()) notify(it->second.client, Progressed{it->second.call});
  } else if (const auto* accepted = std::get_if<node::DurableAccepted>(&event)) {
    const auto it = calls_.find(accepted->call);
    if (it != calls_.end()) notify(it->second.client, Progressed{it->second.call});
  } else {
    distributor_.handle(now, event);
    streams_.handle(event);
    watches_.handle(now, event);
  }
}

void Broker::settle(std::uint64_t call) {
  const auto entry = batches_.extract(call);
  if (entry.empty()) return;
  const Batch& batch = entry.mapped();
  unsettled_bytes_ -= batch.origin.cost;
  orphaned_batches_.erase(call);
  const Id peer = batch.peer_text.empty() ? Id() : core_.resolve(batch.peer_text).value_or(Id());
  notify(batch.origin.client, Settled{batch.origin.call, peer});
}

// A peer seems absent or silent to a node that the hubs reject. The code stays, since it tells the
// caller whether the call may have had an effect.
void Broker::name_offline_reason(Error& error) const {
  constexpr std::array kSymptoms{Errc::kTimeout,        Errc::kUnreachable, Errc::kUnknownPeer,
                                 Errc::kHubUnreachable, Errc::kNoQuorum,    Errc::kUnavailable};
  if (std::ranges::count(kSymptoms, error.code) == 0) return;
  const auto reason = offline_reason(core_);
  if (!reason || reason->code == Errc::kHubUnreachable) return;
  error.text += "; this node is offline: " + reason->text;
  error = {error.code, error.text, *reason};
}

// `result.call` is the core's call.
void Broker::complete(Completed result) {
  const auto entry = calls_.extract(result.call);
  if (entry.empty()) return;
  unsettled_bytes_ -= entry.mapped().cost;
  Session& session = sessions_.at(entry.mapped().client);
  result.call = entry.mapped().call;
  session.calls.erase(result.call);
  if (result.error) name_offline_reason(*result.error);
  const auto lock = session.locks.find(result.call);
  if (lock != session.locks.end() && lock->second == entry.key()) session.locks.erase(lock);
  session.sink(std::move(result));
}

void Broker::notify(ClientId id, Notification notification) {
  if (const auto it = sessions_.find(id); it != sessions_.end())
    it->second.sink(std::move(notification));
}

}  // namespace ginnel::broker
