#include "node/kv/kv_server.h"

#include "crypto/sign.h"

namespace ginnel::node {
namespace {

constexpr Nanoseconds kKvTickInterval = 5s;
// For the change log to reach a revision that a client has already seen.
constexpr Nanoseconds kKvCatchUpTimeout = 1s;
// For queued writes, and separately for unsent replies. A client that has nothing queued is exempt,
// so that others cannot lock it out.
constexpr std::size_t kKvHubBytesMax = std::size_t{32} << 20;
constexpr std::size_t kKvClientReplyBytesMax = std::size_t{4} << 20;
// Per client, for waiting polls and separately for unsent replies.
constexpr std::size_t kKvClientQueueMax = 2048;

kv::Response overloaded() { return kv::failure(kv::Status::kUnavailable, "its hub is overloaded"); }

kv::Response wrong_location() {
  return kv::failure(kv::Status::kUnavailable, "this node and the hub disagree on its location");
}

std::size_t cost_of(const kv::Entries& entries) {
  std::size_t out = 0;
  for (const kv::Entry& entry : entries) out += entry.cost();
  return out;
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
  if (records_.is_incomplete())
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

void KvServer::handle_request(Instant now, const Id& from, kv::Request request) {
  if (!next_tick_) next_tick_ = now + kKvTickInterval;
  const Client& client = clients_[from];
  if (client.replies.size() + client.ready.size() >= 2 * kKvClientQueueMax) return;
  if (auto rejection = check(now, from, request)) {
    reply(from, {request.attempt, *std::move(rejection)});
  } else if (std::holds_alternative<kv::Changes>(request.operation)) {
    add_poll(now, from, std::move(request));
  } else {
    submit(from, std::move(request));
  }
}

void KvServer::submit(const Id& from, kv::Request request) {
  Client& client = clients_[from];
  if (client.jobs >= kKvWindow || (client.jobs > 0 && running_bytes_ > kKvHubBytesMax))
    return reply(from, {request.attempt, overloaded()});
  const auto* write = std::get_if<kv::Write>(&request.operation);
  const std::size_t bytes = kv::kKeyBytesMax + (write && write->value ? write->value->size() : 0);
  ++client.jobs;
  running_bytes_ += bytes;
  running_[++last_ticket_] = {from, request.attempt, bytes, write != nullptr};
  jobs_.push_back({last_ticket_, request.store, std::move(request.operation)});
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
  if (job.client.is_nil()) {
    is_probing_ = false;
    return;
  }
  running_bytes_ -= job.bytes;
  --clients_[job.client].jobs;
  if (job.is_write && response.ok()) write_problem_.reset();
  if (job.is_write &&
      (response.status == kv::Status::kFull || response.status == kv::Status::kUnknown))
    write_problem_ = response;
  reply(job.client, {job.attempt, std::move(response)});
}

// --- Watches

void KvServer::add_poll(Instant now, const Id& from, kv::Request request) {
  if (!log_.is_current()) probe();
  Client& client = clients_[from];
  const Nanoseconds wait =
      kv::is_long_poll(request.operation) ? kKvPollTimeout - kKvTickInterval : kKvCatchUpTimeout;
  Poll poll{std::move(request), now + wait};
  auto& list = log_.advance(poll.query()) ? client.ready : client.waiting;
  list.push_back(std::move(poll));
  // The oldest one most likely belongs to a watch that has ended.
  if (client.waiting.size() > kKvClientQueueMax) {
    reply(from, {client.waiting.front().request.attempt,
                 kv::failure(kv::Status::kUnavailable, "this node has over 2048 watches")});
    client.waiting.pop_front();
  }
  if (!client.ready.empty()) wake_client(from);
}

void KvServer::handle_feed(const kv::StoreAddress& store, kv::Feed feed) {
  if (store != served_) return;
  // Another hub may have completed the write, and the feed shows that the backend works again.
  if (!feed.changes.entries.empty()) write_problem_.reset();
  if (log_.append(std::move(feed)))
    release_polls([&](Poll& poll) { return log_.advance(poll.query()); });
}

void KvServer::release_polls(const std::function<bool(Poll&)>& is_ready) {
  for (auto& [id, client] : clients_) {
    for (auto next = client.waiting.begin(); next != client.waiting.end();) {
      const auto poll = next++;
      if (is_ready(*poll)) client.ready.splice(client.ready.end(), client.waiting, poll);
    }
    if (!client.ready.empty()) wake_client(id);
  }
}

// --- Replies

void KvServer::reply(const Id& to, kv::Reply reply) {
  Client& client = clients_[to];
  const std::size_t limit = reply_bytes_ > kKvHubBytesMax ? 0 : kKvClientReplyBytesMax;
  if (!reply.response.entries.empty() && client.reply_bytes > limit) reply.response = overloaded();
  const std::size_t bytes = cost_of(reply.response.entries);
  client.reply_bytes += bytes;
  reply_bytes_ += bytes;
  client.replies.push_back(std::move(reply));
  wake_client(to);
}

std::optional<kv::Reply> KvServer::poll_reply(Instant now, const Id& to) {
  const auto it = clients_.find(to);
  if (it == clients_.end()) return std::nullopt;
  Client& client = it->second;
  client.is_polls_turn = !client.is_polls_turn;
  if (!client.ready.empty() && (client.is_polls_turn || client.replies.empty())) {
    Poll poll = std::move(client.ready.front());
    client.ready.pop_front();
    const auto rejection = check(now, to, poll.request);  // the rules may have changed
    return kv::Reply{poll.request.attempt, rejection ? *rejection : log_.answer(poll.query())};
  }
  if (client.replies.empty()) return std::nullopt;
  kv::Reply out = std::move(client.replies.front());
  client.replies.pop_front();
  const std::size_t bytes = cost_of(out.response.entries);
  client.reply_bytes -= bytes;
  reply_bytes_ -= bytes;
  return out;
}

void KvServer::wake_client(const Id& id) {
  if (const Session* session = find(id)) wake(*session);
}

void KvServer::handle_session_down(const Id& peer) {
  const auto it = clients_.find(peer);
  if (it == clients_.end()) return;
  reply_bytes_ -= it->second.reply_bytes;
  const std::size_t jobs = it->second.jobs;
  it->second = {};
  it->second.jobs = jobs;
}

void KvServer::handle_timeout(Instant now) {
  if (!next_tick_ || now < *next_tick_) return;
  release_polls([&](const Poll& poll) { return poll.expiry <= now; });
  for (const auto& [id, client] : clients_) {
    if (id != self_.id && !find(id)) handle_session_down(id);
  }
  std::erase_if(clients_, [](const auto& entry) {
    const Client& x = entry.second;
    return x.jobs == 0 && x.replies.empty() && x.waiting.empty() && x.ready.empty();
  });
  next_tick_.reset();
  if (clients_.empty() && !(is_monitoring_ && served_)) return;
  next_tick_ = now + kKvTickInterval;
  probe();
}

}  // namespace ginnel::node
