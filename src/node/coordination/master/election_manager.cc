#include "node/coordination/master/election_manager.h"

#include <algorithm>

#include "base/problem_ids.h"
#include "base/timers.h"
#include "proto/raft/voters.h"
#include "proto/records/codec.h"

namespace ginnel::node {
namespace {

using wire::ControlType;
using wire::FrameType;

// A shorter absence of the Master is a normal failover or restart.
constexpr Nanoseconds kOutageDelay = 3s;
constexpr Nanoseconds kReachabilityTimeout = 10s;
// How long the Master must be absent before a provisional Master takes over. Long enough for the
// Master to restart.
constexpr Nanoseconds kProvisionalDelay = 5s;
constexpr Nanoseconds kMasterCheckInterval = 250ms;
constexpr int kElectionTimeoutRtts = 10;

// The name and description of each raft::Outage.
constexpr std::pair<const char*, const char*> kOutages[] = {
    {"unreachable", "cannot reach the elected hub"},
    {"electing", "reaches a majority of the voters, but no election succeeds"},
    {"no_quorum", "cannot reach a majority of the voters"},
    {"voters_lost_state", "finds that too many voters have lost their election state"},
    {"lost_state", "cannot vote because its election state is missing, corrupt or restored"},
    {"superseded", "cannot vote because another node has newer, conflicting election state"},
    {"disk_failure", "cannot write its election state to disk"},
    {"terms_exhausted", "has run out of election terms"},
    {"etcd", "finds no Master in etcd"}};

// It can make this node verify a certificate and send another.
constexpr Nanoseconds kNonVoterMessageCost = 5ms;

}  // namespace

ElectionManager::ElectionManager(const NodeContext& node, const LocalIdentity& own,
                                 const TrustStore& trust, Rng rng, std::uint64_t epoch)
    : Component(node),
      names_(node.services.names),
      opener_(node.services.opener),
      observer_(node.services.observer),
      own_(own),
      trust_(trust),
      rng_(std::move(rng)),
      epoch_(epoch) {}

void ElectionManager::start(Instant now, const PersistentState& stored) {
  master_lost_at_ = started_at_ = now;
  reserved_term_ = Reader(stored.reserved_term).u64le();
  const auto last = raft::parse_quorum_certificate(stored.master);
  if (last && last->verify(own_.network)) {
    leader_tracker_.accept(*last);
    generation_ = last->generation;
  }
  const bool is_witness = !stored.election.empty() || (last && last->config.find(self_.id));
  if (config_.hub ? config_.hub->external_master : !is_witness) return;
  auto state = raft::HardState::read(stored.election).value_or(raft::HardState{});
  if (!state.certificate.verify(own_.network)) state = {};  // left by another network
  if (stored.election_status != RecordStatus::kIntact) state.is_admitted = false;
  skip_reserved_terms(state);
  start_raft(now, std::move(state));
  pump(now);
}

void ElectionManager::start_raft(Instant now, raft::HardState state) {
  raft_.emplace(self_.id, own_.network, own_.identity, rng_.fork("election"));
  raft_->set_election_timeout(election_timeout());
  raft_->start(now, std::move(state));
  if (const auto& last = leader_tracker_.last())
    raft_->handle_certificate(now, last->master, *last);
}

// Ten times the highest member RTT, but at least the configured value. Uses min_rtt, since a
// briefly stalled hub produces samples of several seconds.
Nanoseconds ElectionManager::election_timeout() const {
  Nanoseconds slowest{0};
  for (const raft::Member& member : raft_->config().members) {
    const Session* session = find(member.id);
    if (!session) continue;
    slowest = std::max(slowest, session->min_rtt().value_or(0ns));
  }
  const Nanoseconds configured =
      config_.hub ? config_.hub->election_timeout : HubConfig().election_timeout;
  return std::max(slowest * kElectionTimeoutRtts, configured);
}

// --- Queries and commands

std::optional<MasterInfo> ElectionManager::master(Instant now) const {
  if (is_revoked()) return std::nullopt;
  if (const ExternalState* external = this->external()) {
    return MasterInfo{.id = external->leader.id,
                      .fence = external->leader.fence,
                      .is_present = is_external_leader_alive(now),
                      .members = {}};
  }
  // Ignore earlier Raft results while waiting for etcd.
  if (is_etcd_hub()) return std::nullopt;
  if (!leader_tracker_.last()) return std::nullopt;
  const raft::QuorumCertificate& last = *leader_tracker_.last();
  const auto followed = raft_ ? raft_->leader(now) : std::nullopt;
  // A hub outside the configuration must not consider itself Master.
  const bool is_member = raft_ && (raft_->config().find(self_.id) || last.master == self_.id);
  return MasterInfo{
      .id = last.master,
      .fence = raft::make_fence(last.term),
      .is_present = is_member ? followed == last.master : is_present(now, last.master),
      .members = last.config.members};
}

std::optional<Id> ElectionManager::provisional(Instant now) const {
  const auto master = this->master(now);
  if (!master_lost_at_ || now - *master_lost_at_ < kProvisionalDelay || !master ||
      master->is_present)
    return std::nullopt;
  const auto id = raft::provisional_leader(master->members);
  return id && is_reachable(now, *id) ? id : std::nullopt;
}

Result<Id, Error> ElectionManager::current_master() const {
  if (reported_.is_present) return reported_.id;
  if (own_.uses_shared_secret()) {
    return Fail(Error{Errc::kSharedSecret, "a shared-secret network has no Master", ""});
  }
  return Fail(Error{Errc::kNoQuorum, "there is currently no Master", hints::kShowMaster});
}

std::optional<raft::Term> ElectionManager::master_term(Instant now) const {
  return raft_ && is_master(now) ? std::optional(raft_->term()) : std::nullopt;
}

bool ElectionManager::start_new_term(Instant now) {
  if (!raft_ || !raft_->start_new_term(now)) return false;
  pump(now);
  return true;
}

bool ElectionManager::is_outage(Instant now) const {
  return master_lost_at_ && now - *master_lost_at_ >= kOutageDelay;
}

Error external_election_error() {
  return {Errc::kUsage, "the Master is elected through etcd (hub.etcd), so there are no voters",
          hints::kShowMaster};
}

std::optional<MasterOutage> ElectionManager::diagnose(Instant now) const {
  if (own_.uses_shared_secret() || is_revoked() || !is_outage(now)) return std::nullopt;
  if (external_error_) return MasterOutage{"etcd", *external_error_};
  std::pair<std::string, raft::Outage> report{"this node", outage_};
  for (const auto& [id, outage] : hubs_) {
    const Peer* hub = directory_.find(id);
    if (!config_.hub && hub && outage != raft::Outage::kNone && is_reachable(now, id))
      report = {hub->record.name, outage};
  }
  if (uses_etcd() || report.second == raft::Outage::kExternal)
    return MasterOutage{"etcd",
                        {Errc::kNoQuorum, "no hub holds the lease in etcd", hints::kCheckEtcd}};
  const auto [cause, text] = kOutages[static_cast<std::size_t>(report.second)];
  return MasterOutage{cause, {Errc::kNoQuorum, report.first + " " + text, hints::kRepairVoters}};
}

// --- Messages

void ElectionManager::handle_election(Instant now, Session& session, ConstBytes body) {
  const bool is_member = raft_ && raft_->config().find(*session.id);
  if (!is_member && !session.id->is_hub()) {
    if (work_.is_overdrawn(now, *session.id, WorkClass::kUrgent))
      return out_.count_drop(DropReason::kRequestLimit);
    work_.charge(now, *session.id, WorkClass::kUrgent, kNonVoterMessageCost);
  }
  const auto message = out_.parsed(raft::parse_message(body));
  if (!message || !raft_ ||
      (message->certificate && !is_authorized(message->certificate->generation)))
    return;
  // Other messages can make us verify or send a certificate. Their limit is apart from the work
  // budget, so that nothing else that a voter sends can cost it a vote.
  const bool is_routine =
      is_member && !message->certificate && message->config == raft_->certificate().id();
  if (!is_routine && !costly_messages_.try_consume(now, *session.id))
    return out_.count_drop(DropReason::kRequestLimit);
  raft_->handle_message(now, *session.id, *message);
  pump(now);
}

void ElectionManager::handle_revoked(Instant now, const Session& hub) {
  const bool is_known = hub.id && hub.id->is_hub() && (!raft_ || raft_->config().find(*hub.id));
  if (!is_known) return;
  revoked_by_ = hub.id;
  report_if_changed(now);
}

// A revoked node is not sent the record that proves it, and the hub may be in the hands of a thief.
bool ElectionManager::is_revoked() const {
  const auto is_online = [](const auto& hub) { return hub.second->is_to_online_hub(); };
  return revoked_by_ && trust_.authority().is_hub(*revoked_by_) &&
         std::ranges::none_of(sessions_.hubs(), is_online);
}

void ElectionManager::handle_master(Instant now, Session& session, ConstBytes body) {
  const auto announcement = out_.parsed(raft::parse_announcement(body));
  if (!announcement) return;
  const Id& from = *session.id;
  if (from.is_hub()) hubs_[from] = announcement->outage;
  const auto& certificate = announcement->certificate;
  if (certificate && leader_tracker_.is_newer(*certificate)) observe(now, from, *certificate);
  pump(now);
}

void ElectionManager::observe(Instant now, const Id& from,
                              const raft::QuorumCertificate& certificate) {
  if (!is_authorized(certificate.generation)) {
    if (from.is_hub() || unauthorized_.size() < raft::kMembersMax)
      unauthorized_.insert_or_assign(from, certificate);
    return;
  }
  if (raft_) raft_->handle_certificate(now, from, certificate);
  const auto reachable = [&](const Id& id) { return is_reachable(now, id); };
  if (from.is_hub() && certificate.verify(own_.network) &&
      leader_tracker_.observe(certificate, from, reachable))
    handle_new_certificate(now);
}

void ElectionManager::handle_new_certificate(Instant now) {
  const raft::QuorumCertificate& last = *leader_tracker_.last();
  // A peer listed in the configuration becomes a witness.
  if (!raft_ && !config_.hub && last.config.find(self_.id)) start_raft(now, {});
  out_.store("master", records::encode(last));
  if (raft_ && raft_->leader(now)) outage_ = raft::Outage::kNone;
  // Hubs learn of elections from each other, but one that has lost its state may not know of a
  // recovery.
  const bool is_new_generation = std::exchange(generation_, last.generation) != last.generation;
  if (config_.hub || raft_ || is_new_generation) announce_to_all();
}

ByteVector ElectionManager::encode_announcement() const {
  return records::encode(raft::Announcement{outage_, leader_tracker_.last()});
}

void ElectionManager::announce_to_all() {
  const ByteVector announcement = encode_announcement();
  for (const auto& [handle, session] : sessions_.all()) announce(*session, announcement);
}

// Peers announce to hubs too, so that a hub that has lost its state learns the newest generation.
void ElectionManager::announce(Session& session, ConstBytes announcement) {
  if (!session.is_ready() || !session.has_streams() || own_.uses_shared_secret()) return;
  if (!config_.hub && !(session.id->is_hub() && leader_tracker_.last())) return;
  sessions_.send_control(session, ControlType::kMaster, announcement);
}

void ElectionManager::handle_session_ready(Instant now, Session& session) {
  if (session.id->is_hub()) {
    hubs_.try_emplace(*session.id);
    revoked_by_.reset();
  }
  announce(session, encode_announcement());
  announce_external(session);
  pump(now);
}

bool ElectionManager::reports_outage(const Id& hub) const {
  return hubs_.contains(hub) && hubs_.at(hub) != raft::Outage::kNone;
}

bool ElectionManager::is_present(Instant now, const Id& id) const {
  if (reports_outage(id)) return false;
  const Session* session = find(id);
  return session && session->is_to_hub() ? session->is_to_online_hub() : is_reachable(now, id);
}

bool ElectionManager::is_reachable(Instant now, const Id& id) const {
  if (id == self_.id) return true;
  const Session* session = find(id);
  if (session && session->is_to_online_hub()) return true;
  if (session && session->last_activity() && now - *session->last_activity() < kReachabilityTimeout)
    return true;
  const Peer* peer = directory_.find(id);
  return peer && peer->is_online();
}

void ElectionManager::send(Instant now, const raft::Raft::Outgoing& message) {
  Session* session = find(message.to);
  if (!session) session = opener_->ensure_session(now, message.to);
  if (!session || !session->is_ready()) return;  // Raft retries
  std::array<std::byte, kFrameBytesMax> bytes;
  const std::size_t size = wire::write_frame(FrameType::kElection, message.body, bytes);
  sessions_.push_long_frame(*session, ConstBytes(bytes).first(size));
  sessions_.expedite(*session, Urgency::kFrames);
}

// --- Leader duties

std::optional<raft::Members> ElectionManager::next_membership(Instant now) {
  const raft::Members& current = raft_->config().members;
  raft::Members desired = current;
  // Remove revoked members one at a time, so that consecutive quorums overlap.
  const auto revoked = std::ranges::find_if(
      desired, [&](const auto& member) { return is_former_member(member.id); });
  if (revoked != desired.end()) {
    desired.erase(revoked);
    return desired;
  }
  if (auto requested = requested_membership(now)) return requested;
  for (const auto& [id, outage] : hubs_) {
    const Session* session = find(id);
    const Peer* hub = directory_.find(id);
    if (session && session->is_ready() && hub)
      raft::add_member(desired, id, hub->record.identity_key);
  }
  if (desired != current) return desired;
  return raft::next_conf_change(current,
                                [&](const Id& id) { return raft_->is_recently_active(now, id); });
}

void ElectionManager::pump(Instant now) {
  if (raft_) {
    const raft::QuorumCertificate& current = raft_->certificate();
    const auto& last = leader_tracker_.last();
    // An admission changes only the version, which does not concern other nodes.
    if (raft_->is_committed() &&
        (!last || last->term != current.term || last->config.members != current.config.members) &&
        (leader_tracker_.is_newer(current) || raft_->is_master(now))) {
      leader_tracker_.accept(current);
      handle_new_certificate(now);
    }
    if (auto next = raft_->is_master(now) ? next_membership(now) : std::nullopt)
      raft_->propose_conf_change(now, *std::move(next));
    forward_conf_changes(now);
    while (const auto save = raft_->poll_persist()) {
      pending_persists_[out_.store("election", save->bytes)] = save->number;
    }
    while (const auto message = raft_->poll_message()) send(now, *message);
  }
  report_if_changed(now);
}

void ElectionManager::record_persist_result(std::uint64_t ticket, bool done) {
  const auto save = pending_persists_.find(ticket);
  if (save == pending_persists_.end()) return;
  persist_results_.emplace_back(save->second, done);
  if (done) pending_persists_.erase(pending_persists_.begin(), std::next(save));
}

void ElectionManager::report_if_changed(Instant now) {
  const auto master = this->master(now);
  const bool is_present = master && master->is_present;
  if (is_present) master_lost_at_.reset();
  if (!is_present && !master_lost_at_) master_lost_at_ = now;
  auto outage = raft_ && is_outage(now) ? raft_->outage(now) : raft::Outage::kNone;
  if (is_etcd_hub() && is_outage(now)) outage = raft::Outage::kExternal;
  if (std::exchange(outage_, outage) != outage) announce_to_all();
  const ReportedState state{master ? master->id : Id(), master ? master->fence : 0, is_present,
                            provisional(now)};
  const bool has_new_members = master && master->members != reported_members_;
  if (has_new_members) reported_members_ = master->members;
  if (state != std::exchange(reported_, state)) {
    emit(MasterChanged{});
    observer_->master_changed(now);
  } else if (has_new_members) {
    emit(MasterChanged{.members_only = true});
  }
}

// --- Timers

void ElectionManager::handle_timeout(Instant now) {
  if (now >= next_check_at_) {
    next_check_at_ = now + kMasterCheckInterval;
    update_external(now);
    if (leader_tracker_.recheck_pending([&](const Id& id) { return is_reachable(now, id); }))
      handle_new_certificate(now);
    if (raft_) raft_->set_election_timeout(election_timeout());
    report_if_changed(now);
  }
  if (const auto due = next_timeout(); !due || *due > now) return;
  for (const auto& [number, done] : std::exchange(persist_results_, {})) {
    if (done) {
      raft_->handle_persisted(now, number);
    } else {
      raft_->handle_persist_failed(now);
    }
  }
  raft_->handle_timeout(now);
  pump(now);
}

std::optional<Instant> ElectionManager::next_timeout() const {
  if (!raft_) return std::nullopt;
  if (!persist_results_.empty()) return Instant{};
  return earlier(conf_changes_.next_retry(), raft_->next_timeout());
}

}  // namespace ginnel::node
