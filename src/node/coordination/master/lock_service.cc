#include "node/coordination/master/lock_service.h"

#include <algorithm>

#include "base/problem_ids.h"
#include "base/timers.h"
#include "proto/wire/signing.h"

namespace ginnel::node {
namespace {

using wire::ControlType;

// How often to check the Master while a lock is pending or held.
constexpr Nanoseconds kMasterPollInterval = 250ms;
constexpr Nanoseconds kListRetryInterval = 1s;
constexpr Nanoseconds kListTimeout = 5s;
// No lists are sent to a node with this many unacknowledged bytes, since it could request them
// without reading.
constexpr std::size_t kControlBacklogMax = wire::kControlMessageBytesMax;
// A further LockAcquire waits for its next retry, so that retries cannot pile up on a slow link.
constexpr std::size_t kLeaseBacklogMax = std::size_t{16} << 10;

}  // namespace

LockService::LockService(const NodeContext& node, const LocalIdentity& own,
                         ElectionManager& election_manager, Rng rng)
    : Component(node),
      opener_(node.services.opener),
      acl_(node.services.shared_acl),
      own_identity_(own),
      election_manager_(election_manager),
      rng_(std::move(rng)),
      client_(rng_.fork("own")) {}

void LockService::start() {
  if (!config_.hub) return;
  table_.emplace(self_.id, own_identity_.network, own_identity_.identity);
  if (election_manager_.is_new_network()) table_->mark_new_network();
}

// --- Application interface

void LockService::acquire(Instant now, std::uint64_t call, LockOptions request) {
  if (own_identity_.uses_shared_secret()) {
    return emit(
        LockEnded{call,
                  {Errc::kSharedSecret,
                   "locks require a Master, which a shared-secret network does not have", ""}});
  }
  election_manager_.record_use();
  refresh_master(now);
  client_.acquire(now, call, std::move(request));
  pump(now);
}

void LockService::release(Instant now, std::uint64_t call) {
  client_.release(call);
  pump(now);
}

void LockService::abandon(Instant now, std::uint64_t call) {
  client_.abandon(call);
  pump(now);
}

void LockService::list(Instant now, std::uint64_t call) {
  refresh_master(now);
  pending_lists_[rng_.u64()] = {.call = call, .started_at = now, .deadline = now, .retry_at = now};
  run_pending_lists(now);
  pump(now);
}

void LockService::run_pending_lists(Instant now) {
  for (auto it = pending_lists_.begin(); it != pending_lists_.end();) {
    const std::uint64_t number = it->first;
    PendingList& listing = it->second;
    const Instant progress = sessions_.silent_since(master_, listing.started_at);
    listing.deadline = std::max(listing.deadline, progress + kListTimeout);
    if (listing.is_sent)
      listing.retry_at = std::max(listing.retry_at, progress + kListRetryInterval);
    if (listing.deadline <= now) {
      emit(LocksListed{listing.call, Fail(Error{Errc::kNoQuorum, "no response from the Master",
                                                hints::kShowMaster})});
      it = pending_lists_.erase(it);
      continue;
    }
    ++it;
    if (listing.retry_at > now) continue;
    listing.retry_at = now + kListRetryInterval;
    listing.is_sent = true;
    send_request(now, master_, {wire::LockList{number}});
    // A local Master responds synchronously, which may invalidate the iterator.
    it = pending_lists_.upper_bound(number);
  }
}

// --- Message routing

void LockService::refresh_master(Instant now) {
  next_refresh_at_ = now + kMasterPollInterval;
  const auto master = election_manager_.master(now);
  master_ = master ? master->id : Id();
  client_.set_leaders(now,
                      {.master = master_,
                       .is_present = master && master->is_present,
                       .provisional = election_manager_.reported_provisional().value_or(Id())});
}

void LockService::pump(Instant now) {
  while (const auto out = client_.poll_request()) send_request(now, out->to, out->request);
  while (auto event = client_.poll_event()) emit(*std::move(event));
}

// Best effort; requests are retried.
void LockService::send_request(Instant now, const Id& hub, const wire::LockRequest& request) {
  if (hub.is_nil()) return;
  if (hub == self_.id) return process_request(now, self_.id, request, nullptr);
  Session* session = opener_->ensure_session(now, hub);
  if (!session) return;
  if (std::holds_alternative<wire::LockAcquire>(request.body) &&
      SessionTable::control_outstanding(*session, wire::kLeaseKcpStream) > kLeaseBacklogMax)
    return out_.count_drop(DropReason::kControlBacklog);
  sessions_.send_control(*session, ControlType::kLockRequest, wire::to_bytes(request));
  sessions_.expedite(*session, Urgency::kStreams);
}

void LockService::send_response(Instant now, const LockTable::Outgoing& out) {
  if (out.to == self_.id) return process_response(now, self_.id, out.response);
  Session* session = find(out.to);
  if (!session || !session->is_ready()) return;
  const ByteVector body = wire::to_bytes(out.response);
  if (std::holds_alternative<wire::LockEntries>(out.response.body))
    work_.charge(now, out.to, WorkClass::kUrgent, work_cost::copied(body.size()));
  sessions_.send_control(*session, ControlType::kLockResponse, body);
  sessions_.expedite(*session, Urgency::kStreams);
}

// --- Server side

void LockService::handle_request(Instant now, Session& session, ConstBytes body) {
  const auto request = out_.parsed(wire::parse<wire::LockRequest>(body));
  if (!request || !table_) return;
  process_request(now, *session.id, *request, &session);
  pump(now);
}

// Returns nullopt if this hub cannot grant locks.
std::optional<raft::Term> LockService::term(Instant now) const {
  if (const auto term = election_manager_.master_term(now)) return term;
  return election_manager_.reported_provisional() == self_.id
             ? std::optional(LockTable::kProvisional)
             : std::nullopt;
}

// With an external election, each leadership gets a new table and so a full grace period: this hub
// cannot tell how long another one was Master in between.
void LockService::update_leadership(Instant now) {
  if (!is_external()) return table_->set_master(now, term(now));
  const auto master = election_manager_.master(now);
  if (!master || !election_manager_.is_master(now)) return table_->set_master(now, std::nullopt);
  if (std::exchange(table_fence_, master->fence) != master->fence) {
    table_.emplace(self_.id, own_identity_.network, own_identity_.identity);
    table_->use_external_tokens(master->fence);
    unconfirmed_.clear();
  }
  table_->set_master(now, raft::Term{1});
}

void LockService::flush_table(Instant now) {
  while (auto out = table_->poll()) {
    if (is_external() && std::holds_alternative<wire::LockHeld>(out->response.body)) {
      if (!unconfirmed_.push(now, *std::move(out))) out_.count_drop(DropReason::kControlBacklog);
    } else {
      send_response(now, *out);
    }
  }
  if (!table_->is_master() || (unconfirmed_.empty() && !table_->needs_token())) return;
  if (!std::exchange(awaits_confirmation_, true)) emit(ConfirmationNeeded{table_->needs_token()});
}

void LockService::handle_confirmation(Instant now, const Confirmation& confirmation) {
  awaits_confirmation_ = false;
  update_leadership(now);
  if (!table_->is_master()) return;
  while (const auto out = unconfirmed_.pop(confirmation.sent_at)) send_response(now, *out);
  table_->handle_token(now, confirmation.token);
  flush_table(now);
  pump(now);
}

void LockService::process_request(Instant now, const Id& from, const wire::LockRequest& request,
                                  Session* session) {
  if (!table_ || !authorize(now, from, request)) return;
  update_leadership(now);
  if (const auto* acquire_request = std::get_if<wire::LockAcquire>(&request.body)) {
    election_manager_.record_use();
    const bool must_check = table_->needs_proof(now, from, *acquire_request);
    if (must_check && session)
      work_.charge(now, from, WorkClass::kUrgent, 2 * work_cost::kSignature);
    table_->handle_acquire(now, from, *acquire_request,
                           must_check && verify_proof(from, *acquire_request, now));
  } else if (const auto* release = std::get_if<wire::LockRelease>(&request.body)) {
    table_->handle_release(now, from, *release);
  } else if (!session || SessionTable::control_outstanding(*session) < kControlBacklogMax) {
    table_->handle_list(from, std::get<wire::LockList>(request.body));
  } else {
    out_.count_drop(DropReason::kControlBacklog);
  }
  flush_table(now);
}

// Renewals are checked too, so removing a rule ends the leases that it allowed.
bool LockService::authorize(Instant now, const Id& from, const wire::LockRequest& request) {
  const auto* wanted = std::get_if<wire::LockAcquire>(&request.body);
  if (!wanted ||
      acl_->allows(now, from, {.kind = acl::Service::Kind::kLock, .resource = wanted->name}))
    return true;
  const wire::LockRejected denied{wire::LockRejected::Code::kDenied, Id()};
  send_response(now, {from, {wanted->request_id, denied}});
  return false;
}

// Trusts any eligible hub, since a malicious one could make itself Master anyway.
const crypto::IdentityPublic* LockService::grantor_key(const MasterInfo& master,
                                                       const Id& hub) const {
  if (!hub.is_hub()) return nullptr;
  if (!is_external()) {
    const auto member = std::ranges::find(master.members, hub, &raft::Member::id);
    return member != master.members.end() ? &member->key : nullptr;
  }
  if (hub == self_.id) return &self_.identity_key;
  const Peer* peer = directory_.find(hub);
  return peer && election_manager_.may_lead_externally(hub) ? &peer->record.identity_key : nullptr;
}

bool LockService::verify_proof(const Id& from, const wire::LockAcquire& request,
                               Instant now) const {
  const auto master = election_manager_.master(now);
  const auto* key = master ? grantor_key(*master, request.proof->hub) : nullptr;
  return key &&
         wire::verify_grant(*key, own_identity_.network, {request.name, from, request.proof->fence},
                            request.proof->signature);
}

// --- Client side

void LockService::handle_response(Instant now, const Session& session, ConstBytes body) {
  const auto response = out_.parsed(wire::parse<wire::LockResponse>(body));
  if (!response) return;
  process_response(now, *session.id, *response);
  pump(now);
}

void LockService::process_response(Instant now, const Id& from,
                                   const wire::LockResponse& response) {
  const auto* entries = std::get_if<wire::LockEntries>(&response.body);
  if (!entries) return client_.handle_response(now, from, response);
  const auto listing = pending_lists_.find(response.request_id);
  if (listing == pending_lists_.end() || from != master_) return;
  emit(LocksListed{listing->second.call, *entries});
  pending_lists_.erase(listing);
}

// --- Timers

void LockService::master_changed(Instant now) {
  if (!is_busy()) return;
  refresh_master(now);
  pump(now);
}

void LockService::handle_timeout(Instant now) {
  if (table_) {
    update_leadership(now);
    if (table_->needs_new_term()) election_manager_.start_new_term(now);
    table_->handle_timeout(now);
    flush_table(now);
  }
  if (is_busy()) {
    if (next_refresh_at_ <= now) refresh_master(now);
    client_.handle_timeout(now);
    run_pending_lists(now);
  }
  pump(now);
}

std::optional<Instant> LockService::next_timeout() const {
  std::optional<Instant> out = table_ ? table_->next_timeout() : std::nullopt;
  if (!is_busy()) return out;
  out = earlier(earlier(out, next_refresh_at_), client_.next_timeout());
  for (const auto& [number, listing] : pending_lists_) {
    out = earlier(out, std::min(listing.deadline, listing.retry_at));
  }
  return out;
}

}  // namespace ginnel::node
