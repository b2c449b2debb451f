#include "node/coordination/kv/kv_server.h"

#include "crypto/sign.h"

namespace ginnel::node {
namespace {

constexpr Nanoseconds kKvTickInterval = 5s;
// For the change log to reach a revision that a client has already seen.
constexpr Nanoseconds kKvCatchUpTimeout = 1s;
// For queued writes, and separately for unacknowledged replies. A client that has nothing queued is
// exempt, so that others cannot lock it out.
constexpr std::size_t kKvHubBytesMax = std::size_t{32} << 20;
constexpr std::size_t kKvClientReplyBytesMax = std::size_t{4} << 20;
constexpr std::size_t kKvClientJobsMax = 64;
constexpr std::size_t kKvClientPollsMax = 2048;

kv::Response wrong_location() {
  return kv::failure(kv::Status::kUnavailable, "this node and the hub disagree on its location");
}

struct RequiredAccess {
  using Kind = acl::Service::Kind;
  using Access = std::optional<acl::Service>;
  static Access prefix(const std::string& text) {
    return acl::Service{.kind = Kind::kKvRead, .resource = text, .is_prefix = true};
  }
  Access operator()(const kv::Get& x) const {
    return acl::Service{.kind = Kind::kKvRead, .resource = x.key};
  }
  Access operator()(const kv::Write& x) const {
    return acl::Service{.kind = Kind::kKv, .resource = x.key};
  }
  Access operator()(const kv::Scan& x) const { return prefix(x.prefix); }
  Access operator()(const kv::Changes& x) const { return prefix(x.prefix); }
  Access operator()(const auto&) const { return std::nullopt; }
};

}  // namespace

KvServer::KvServer(const NodeContext& context, MessageSender& sender, MessageReceiver& receiver,
                   const records::Authority& authority, const RecordService& records,
                   const std::optional<records::StoreLocation>& location)
    : Component(context),
      acl_(context.services.shared_acl),
      sender_(sender),
      receiver_(receiver),
      authority_(authority),
      records_(records),
      location_(location) {
  for (const auto channel : {wire::kKvChannel, wire::kKvPageChannel})
    receiver_.subscribe(channel, KcpStreamKind::kRequests);
}

std::optional<Error> KvServer::problem() const {
  const auto& failed = log_.problem() ? log_.problem() : write_problem_;
  return failed ? std::optional(kv::to_error(*failed)) : std::nullopt;
}

void KvServer::enable_monitoring(Instant now) {
  is_monitoring_ = true;
  next_tick_ = now;
}

void KvServer::handle_location(Instant now) {
  const bool serves = location_ && !location_->successor && authority_.is_hub(self_.id) &&
                      location_->current.is_served_by(self_.id);
  const auto next = serves ? std::optional(location_->current) : std::nullopt;
  if (std::exchange(served_, next) == next) return;
  log_ = kv::ChangeLog();
  write_problem_.reset();
  release_polls([](Poll&) { return true; });
  if (is_monitoring_) next_tick_ = now;
}

// --- Requests

std::optional<kv::Response> KvServer::check(Instant now, const Id& from,
                                            const kv::Request& request) {
  if (records_.denies_all())
    return kv::failure(kv::Status::kUnavailable, "its hub lacks the current access rules");
  if (const auto* reset = std::get_if<kv::ResetFence>(&request.operation)) {
    const records::Appointment* key = authority_.admin_key_of(from);
    if (!key || !crypto::verify(key->admin, reset->signing_input(), reset->signature))
      return kv::failure(kv::Status::kDenied, "only an admin key can reset a fencing token");
  } else if (kv::is_administrative(request.operation)) {
    return check_transfer(from, request);
  }
  if (location_ && location_->successor) return kv::failure(kv::Status::kStopped);
  if (request.store != served_) return wrong_location();
  const auto access = std::visit(RequiredAccess(), request.operation);
  if (!access || acl_->allows(now, from, *access)) return std::nullopt;
  return kv::failure(kv::Status::kDenied,
                     "no access rule allows " + access->text() + " for this node");
}

// Being an admin's node is not enough, since its key may have a passphrase. The signed location
// must also announce the move.
std::optional<kv::Response> KvServer::check_transfer(const Id& from,
                                                     const kv::Request& request) const {
  if (!authority_.admin_key_of(from))
    return kv::failure(kv::Status::kDenied, "only a node with an admin key can move the store");
  if (!request.store.is_served_by(self_.id)) return wrong_location();
  if (std::holds_alternative<kv::Inspect>(request.operation)) return std::nullopt;
  if (!location_ || !location_->successor) return wrong_location();
  const bool is_load = std::holds_alternative<kv::Load>(request.operation);
  if (request.store != (is_load ? *location_->successor : location_->current))
    return wrong_location();
  return std::nullopt;
}

void KvServer::handle_ready(const RequestReady& ready) {
  runnable_.insert({ready.from, {KcpStreamKind::kRequests, ready.channel}});
}

bool KvServer::pump(Instant now) {
  if (runnable_.empty()) return false;
  if (!next_tick_) next_tick_ = now + kKvTickInterval;
  for (const auto& [job, response] : std::exchange(finished_, {})) {
    Client& client = clients_[job.client];
    --client.jobs;
    // The size of a result is not known when its request is taken.
    const bool fits = response.entries.empty() || has_reply_space(client);
    reply(now, job.client, job.id,
          fits ? response : kv::failure(kv::Status::kUnavailable, "its hub is overloaded"));
  }
  for (const Flow& flow : std::exchange(runnable_, {})) serve(now, flow);
  return true;
}

void KvServer::serve(Instant now, const Flow& flow) {
  Client& client = clients_[flow];
  for (; !client.ready.empty() && has_reply_space(client); client.ready.pop_front()) {
    Poll& poll = client.ready.front();
    const auto rejection = check(now, flow.peer, poll.request);  // the rules may have changed
    reply(now, flow, poll.id, rejection ? *rejection : log_.answer(poll.query()));
  }
  while (has_reply_space(client) && !paused_.deadline(flow) &&
         client.jobs < (running_bytes_ > kKvHubBytesMax ? 1 : kKvClientJobsMax)) {
    const auto parcel = receiver_.take(now, flow.peer, flow.key.channel, flow.key.kind);
    if (!parcel) return;
    handle_request(now, *parcel);
  }
}

void KvServer::handle_request(Instant now, const IncomingParcel& parcel) {
  const std::size_t bytes = parcel.data.size();
  auto request =
      out_.parsed(bytes <= kv::kMessageBytesMax ? kv::parse_request(parcel.data) : std::nullopt);
  if (!request) {
    charge_denial(now, parcel);
    return receiver_.reject(parcel, MessageReceiver::Code::kDenied);
  }
  is_used_ = true;
  if (const auto rejection = check(now, parcel.flow.peer, *request)) {
    charge_denial(now, parcel);
    return reply(now, parcel.flow, parcel.id, *rejection);
  }
  if (std::holds_alternative<kv::Changes>(request->operation))
    return add_poll(now, parcel, *std::move(request));
  const Running job{parcel.flow, parcel.id, bytes + wire::kParcelOverheadBytes,
                    std::holds_alternative<kv::Write>(request->operation)};
  ++clients_[parcel.flow].jobs;
  running_bytes_ += job.bytes;
  running_[++last_ticket_] = job;
  jobs_.push_back({last_ticket_, request->store, std::move(request->operation)});
}

// The backend paces the requests that it serves, but nothing else would pace those that are
// refused.
void KvServer::charge_denial(Instant now, const IncomingParcel& parcel) {
  const Id& peer = parcel.flow.peer;
  work_.charge(now, peer, WorkClass::kUrgent,
               2 * work_cost::kMessage + work_cost::copied(parcel.data.size()));
  if (work_.is_exhausted(now, peer, WorkClass::kUrgent))
    paused_.set(parcel.flow, work_.ready_at(peer, WorkClass::kUrgent));
}

void KvServer::probe() {
  if (!served_ || std::exchange(is_probing_, true)) return;
  running_[++last_ticket_] = {};
  jobs_.push_back({last_ticket_, *served_, kv::Probe()});
}

std::optional<KvJob> KvServer::poll_job() {
  if (jobs_.empty()) return std::nullopt;
  KvJob job = std::move(jobs_.front());
  jobs_.pop_front();
  return job;
}

void KvServer::handle_result(std::uint64_t ticket, kv::Response response) {
  const Running job = running_.extract(ticket).mapped();
  if (job.client.peer.is_nil()) {
    is_probing_ = false;
    return;
  }
  running_bytes_ -= job.bytes;
  if (job.is_write && response.ok()) write_problem_.reset();
  if (job.is_write &&
      (response.status == kv::Status::kFull || response.status == kv::Status::kUnknown))
    write_problem_ = response;
  finished_.emplace_back(job, std::move(response));
  runnable_.insert(job.client);
}

// --- Watches

void KvServer::add_poll(Instant now, const IncomingParcel& parcel, kv::Request request) {
  if (!log_.is_current()) probe();
  Client& client = clients_[parcel.flow];
  const Nanoseconds wait =
      kv::is_long_poll(request.operation) ? kKvPollTimeout - kKvTickInterval : kKvCatchUpTimeout;
  Poll poll{parcel.id, std::move(request), now + wait};
  if (log_.advance(poll.query()))
    return reply(now, parcel.flow, parcel.id, log_.answer(poll.query()));
  client.waiting.push_back(std::move(poll));
  if (client.waiting.size() <= kKvClientPollsMax) return;
  // The oldest one most likely belongs to a watch that has ended.
  reply(now, parcel.flow, client.waiting.front().id,
        kv::failure(kv::Status::kUnavailable, "this node has over 2048 watches"));
  client.waiting.pop_front();
}

void KvServer::drop_polls(const Id& peer) {
  const auto it =
      clients_.find({peer, {KcpStreamKind::kRequests, std::string(wire::kKvPageChannel)}});
  if (it == clients_.end()) return;
  it->second.waiting.clear();
  it->second.ready.clear();
}

void KvServer::handle_feed(const kv::StoreAddress& store, kv::Feed feed) {
  if (store != served_) return;
  // Another hub may have completed the write, and the feed shows that the backend works again.
  if (!feed.changes.entries.empty()) write_problem_.reset();
  if (log_.append(std::move(feed)))
    release_polls([&](Poll& poll) { return log_.advance(poll.query()); });
}

void KvServer::release_polls(const std::function<bool(Poll&)>& is_ready) {
  for (auto& [flow, client] : clients_) {
    for (auto next = client.waiting.begin(); next != client.waiting.end();) {
      const auto poll = next++;
      if (is_ready(*poll)) client.ready.splice(client.ready.end(), client.waiting, poll);
    }
    if (!client.ready.empty()) runnable_.insert(flow);
  }
}

// --- Replies

bool KvServer::has_reply_space(const Client& client) const {
  return client.reply_bytes <= (reply_bytes_ > kKvHubBytesMax ? 0 : kKvClientReplyBytesMax);
}

void KvServer::reply(Instant now, const Flow& to, std::uint64_t id, const kv::Response& response) {
  auto payload = std::make_shared<ByteVector>(wire::encode_reply({.data = kv::encode(response)}));
  const std::size_t bytes = payload->size() + wire::kParcelOverheadBytes;
  clients_[to].reply_bytes += bytes;
  reply_bytes_ += bytes;
  replies_[++last_reply_] = {to, bytes};
  sender_.submit(now, Outgoing::reply({.flow = to, .id = id}, std::move(payload), last_reply_));
}

void KvServer::handle_reply_settled(std::uint64_t call) {
  const auto [flow, bytes] = replies_.extract(call).mapped();
  clients_[flow].reply_bytes -= bytes;
  reply_bytes_ -= bytes;
  runnable_.insert(flow);
}

void KvServer::handle_timeout(Instant now) {
  while (const auto flow = paused_.take_expired(now)) runnable_.insert(*flow);
  if (!next_tick_ || now < *next_tick_) return;
  release_polls([&](const Poll& poll) { return poll.expiry <= now; });
  std::erase_if(clients_, [](const auto& entry) {
    const Client& x = entry.second;
    return x.jobs == 0 && x.reply_bytes == 0 && x.waiting.empty() && x.ready.empty();
  });
  next_tick_.reset();
  if (clients_.empty() && !(is_monitoring_ && served_)) return;
  next_tick_ = now + kKvTickInterval;
  probe();
}

}  // namespace ginnel::node
