#include "node/trust/record_service.h"
#include "base/problem_ids.h"
#include "base/rfc3339.h"
#include "proto/records/audit.h"
#include "proto/records/codec.h"

namespace ginnel::node {
namespace {

using records::RecordPtr;

// Leaves space on the control stream for the directory.
constexpr std::size_t kRecordBacklogBytes = std::size_t{64} << 10;
constexpr TokenBucket kDepartureLimit{4, 1s};
constexpr Nanoseconds kRecordExpiryInterval = 10min;
// A longer proof continues after the next rejection. This fits the receiver's work budget.
constexpr std::size_t kProofFramesMax = 4;
constexpr Nanoseconds kProofCost = 10ms;
// A revocation is repeated this long after its arrival, and then at doubling intervals.
constexpr Nanoseconds kFirstRepeatDelay = 1s;
constexpr Nanoseconds kRepeatDelayMax = 16s;
// Of more than these, the older ones travel only on the control stream.
constexpr std::size_t kRepeatedRecordsMax = 16;
// Further frames are dropped, and their recipients ask again.
constexpr std::size_t kHeldFramesMax = 1024;
// A single mismatch is normal while records are in flight.
constexpr int kMismatchesBeforeSync = 2;

// A revoked hub could otherwise keep every node busy by signing the same lease again and again.
bool is_update_by_former_hub(const records::Authority& authority, const records::Record& record) {
  const auto* lease = record.get_if<records::Lease>();
  if (!lease || authority.is_hub(authority.hub_id(record.signer))) return false;
  const Id node =
      wire::derive_id(authority.network(), lease->enrollment.role, lease->enrollment.identity);
  return std::ranges::count(authority.set().select(record.body.index(), node), record.signer,
                            &records::Record::signer) > 0;
}

// Nobody signs anything when a trial of a policy ends unconfirmed, so an unreadable one counts only
// for as long as any node could apply it; see NetworkRules::refresh().
std::vector<RecordPtr> critical_unreadable(const records::Authority& authority, Wall wall) {
  std::vector<RecordPtr> out = authority.unreadable_records();
  std::erase_if(out, [&](const RecordPtr& record) {
    if (record->kind() != records::kind_of<records::PendingPolicy>()) return record->is_optional();
    return !is_recent_trial(*record, wall);
  });
  return out;
}

// Includes the trials that have ended, or the code would change while an operator relies on it.
std::string override_code(const records::Authority& authority) {
  std::vector<records::Hash> hashes;
  for (const RecordPtr& record : authority.unreadable_records()) {
    if (!record->is_optional()) hashes.push_back(record->hash);
  }
  return records::short_id(records::hash_of(records::encode(hashes)));
}

std::string describe_unreadable(const records::Authority& authority,
                                const records::Record& record) {
  return "this release cannot read the " + std::string(record.kind_name()) + " record " +
         records::short_id(record.hash) + ", signed by " + signer_name(authority, record.signer) +
         " at " + rfc3339(records::to_wall(record.time));
}

// A removal is accepted only together with its list of kept records.
bool is_repeated(const records::Record& record) {
  // A hub's revocation follows confirmations of the nodes that this hub enrolled. If it overtook
  // them, those nodes would lose their sessions and pins.
  if (const auto* revocation = record.get_if<records::Revocation>())
    return !revocation->id.is_hub();
  return record.get_if<records::Cancellation>() || record.get_if<records::Offboarding>() ||
         record.get_if<records::Removal>() || record.get_if<records::KeptRecords>();
}

bool can_restore_access(const records::Record& record) {
  return record.get_if<records::Confirmation>() || record.get_if<records::Ownership>();
}

}  // namespace

bool is_recent_trial(const records::Record& trial, Wall wall) {
  return wall < records::to_wall(trial.time) + 2 * acl::kRollbackSecondsMax * 1s;
}

void RecordService::start(Instant now, const PersistentState& stored) {
  is_new_ = stored.is_new() && !own_.uses_shared_secret();
  if (!own_.uses_shared_secret()) loss_ = read_policy_loss(stored.policy_loss);
  collector_.load(stored.held_since);
  next_expiry_ = now + kRecordExpiryInterval;
  const auto certificate = records::parse_certificate(own_.chain);
  if (certificate && self_.id.is_hub()) merge(certificate->list());
  update_completeness();
  if (loss_ != PolicyLoss::kNone) emit(*incompleteness());
  changes_.affects_trust = true;
}

// --- Adding records

records::Insertion RecordService::publish(Instant now, const RecordPtr& record) {
  authority_.set_wall(wall(now));
  const records::Insertion result = authority_.insert(record, now);
  if (records::is_new(result) && record->is_administrative() && !config_.hub &&
      !own_.uses_shared_secret())
    undelivered_.insert(record->hash);
  commit(self_.id);
  return result;
}

RecordPtr RecordService::sign(Instant now, const records::Subject& subject, records::Body body) {
  std::uint64_t last = 0;
  for (const RecordPtr& record : authority_.set().select(body.index(), subject)) {
    if (record->signer == self_.identity_key) last = std::max(last, record->version);
  }
  const RecordPtr record = records::sign_record(
      own_.identity, own_.network,
      {records::next_version(wall(now), last), records::to_seconds(wall(now))}, std::move(body));
  return record && records::is_new(publish(now, record)) ? record : nullptr;
}

bool RecordService::merge(std::span<const RecordPtr> list) {
  for (const RecordPtr& record : list) {
    if (is_update_by_former_hub(authority_, *record)) continue;
    if (authority_.insert(record) == records::Insertion::kForged) break;
  }
  const bool has_changed = authority_.set().has_changes();
  commit(Id());
  return has_changed;
}

void RecordService::retract(const records::Hash& lease) {
  authority_.retract(lease);
  commit(self_.id);
  changes_.affects_trust = true;  // it may have replaced a node
}

// Stores and announces the changes to the set.
void RecordService::commit(const Id& source) {
  using enum records::RecordSet::Change::Type;
  bool affects_trust = false;
  for (const auto& [type, record] : authority_.take_changes()) {
    changes_.records.push_back(record);
    if (type != kAudienceWidened)
      pending_ticket_ =
          out_.store(row_name(*record), type == kAdded ? record->bytes() : ByteVector());
    const records::RecordSet::Entry* entry = authority_.set().find(record->hash);
    if (!entry) continue;
    if (record->get_if<records::Departure>()) {
      // Evicting a node tells it that it may erase its identity.
      if (type == kAdded && config_.hub) {
        departure_tickets_.emplace(authority_.peer_id(record->signer), *pending_ticket_);
      } else {
        has_departures_ = true;
      }
    } else if (entry->audience == records::Audience::kEveryone) {
      affects_trust |= !record->get_if<records::HubInfo>();
    }
    // This can change a link's scope, and bring back records that this node has rejected or
    // dropped.
    if (record->signer_type() == records::SignerType::kRoot) replicator_.sync_all();
    // A peer ignores a router's record while that router has no access. A hub that has held the
    // record throughout does not offer it again.
    const bool is_ordinary = authority_.own_scope() != records::Audience::kHistory;
    if (is_ordinary && !is_new_ && can_restore_access(*record)) {
      for (const auto& [hub, membership] : authority_.hubs()) replicator_.sync(hub);
    }
    if (record->get_if<records::Removal>()) emit(AdminKeyRemoved{});
    if (type == kAdded && config_.hub) log(*record);
    if (record->get_if<records::StoreLocation>() && type == kAdded)
      location_ticket_ = pending_ticket_;
    if (type == kAdded) {
      distribute(record, source, *pending_ticket_);
      if (is_repeated(*record) && (config_.hub || !is_new_)) add_repeated(record, source);
    } else {
      replicator_.announce(*record, Id());
    }
  }
  changes_.affects_trust |= affects_trust;
  if (affects_trust) update_completeness();
}

// A sync in progress must not end without a new policy, whose predecessor is already erased, so an
// admin's record is queued at once. Leases are not, or no sync would end while nodes keep joining.
void RecordService::distribute(const RecordPtr& record, const Id& source, std::uint64_t ticket) {
  if (source != self_.id) return replicator_.announce(*record, source);
  withheld_.emplace(ticket, record);
  replicator_.withhold(record->hash);
  if (record->is_administrative()) replicator_.announce(*record, source);
}

// A node that has exhausted its budget at a neighbor gets its control stream held back, with any
// revocation in it. It cannot notice that, because the stream's data is still acknowledged. Frames
// are charged to another class, so recent revocations are also repeated in PROOF frames.
void RecordService::add_repeated(const RecordPtr& record, const Id& source) {
  if (repeated_.size() >= kRepeatedRecordsMax) {
    // An offboarding is followed by a record for each of the owner's devices, but covers them all.
    const auto is_offboarding = [](const Repeated& old) {
      return old.record->get_if<records::Offboarding>() != nullptr;
    };
    const auto oldest = std::ranges::find_if_not(repeated_, is_offboarding);
    repeated_.erase(oldest == repeated_.end() ? repeated_.begin() : oldest);
  }
  repeated_.push_back({record, source.is_hub()});
  has_new_repeated_ = true;
}

// A hub has thousands of links, on most of which a repetition would be wasted. Their heartbeats
// show where the records differ. A link between two peers has no heartbeats.
bool RecordService::may_lack(const Id& peer, const Repeated& repeated) const {
  if (mismatches_.contains(peer)) return true;
  if (config_.hub) return false;
  return !peer.is_hub() || !repeated.is_from_hub;
}

void RecordService::repeat_revocations(Instant now) {
  for (const auto& [handle, session] : sessions_.all()) {
    if (!session->id || !session->is_ready() || !is_worth_syncing(*session)) continue;
    std::vector<RecordPtr> list;
    for (const Repeated& repeated : repeated_) {
      if (may_lack(*session->id, repeated)) list.push_back(repeated.record);
    }
    send_proof_frames(*session, list);
  }
  repeat_at_ = now + repeat_delay_;
  repeat_delay_ *= 2;
  if (repeat_delay_ <= kRepeatDelayMax) return;
  repeat_at_.reset();
  repeated_.clear();
}

void RecordService::log(const records::Record& record) {
  const auto name_of = [&](const records::Key& key) { return signer_name(authority_, key); };
  std::string text;
  if (const auto* revoked = record.get_if<records::Revocation>()) {
    text = (revoked->is_wg_client ? "revoked WireGuard client " : "revoked ") +
           (revoked->name.empty() ? "" : revoked->name + " ") + revoked->id.text() +
           ", signed by " + name_of(record.signer);
  } else if (const auto* client = record.get_if<records::WgClient>()) {
    text = "enrolled WireGuard client " + client->name + ", signed by " + name_of(record.signer);
  } else if (const auto* removal = record.get_if<records::Removal>()) {
    text = "removed the admin key " + name_of(removal->admin);
  } else if (const auto* offboarding = record.get_if<records::Offboarding>()) {
    text = "offboarded " + offboarding->owner.name + ", signed by " + name_of(record.signer);
  } else if (record.get_if<records::Departure>()) {
    text = wire::derive_id(own_.network, Role::kPeer, record.signer).text() +
           " deregistered; name and address released";
  }
  if (!text.empty()) out_.notice(Notice::Level::kInfo, {}, std::move(text));
}

void RecordService::handle_stored(std::uint64_t ticket) {
  if (pending_ticket_ <= ticket) pending_ticket_.reset();
  release_through(ticket);
  std::erase_if(confirmation_tickets_, [&](const auto& entry) {
    if (entry.second > ticket) return false;
    if (const Session* session = find(entry.first)) wake(*session);
    return true;
  });
}

// A full disk must not keep a revocation from spreading, or let the members' leases run out. The
// lease of a new node is retracted instead.
void RecordService::handle_store_failed(std::uint64_t ticket) { release_through(ticket); }

void RecordService::release_through(std::uint64_t ticket) {
  while (!withheld_.empty() && withheld_.begin()->first <= ticket) {
    const RecordPtr record = withheld_.extract(withheld_.begin()).mapped();
    replicator_.release(record->hash);
    if (!record->is_administrative()) replicator_.announce(*record, self_.id);
  }
  while (!held_frames_.empty() && held_frames_.begin()->first <= ticket) {
    const HeldFrame frame = held_frames_.extract(held_frames_.begin()).mapped();
    if (Session* session = find(frame.peer)) send_frame(*session, frame.type, frame.list);
  }
  const auto has_ended = [&](const auto& entry) { return entry.second <= ticket; };
  if (std::erase_if(departure_tickets_, has_ended) > 0) has_departures_ = true;
  if (location_ticket_ <= ticket) location_ticket_.reset();
}

// --- Completeness

std::size_t RecordService::count_synced_hubs() const {
  std::size_t count = 0;
  for (const auto& [id, membership] : authority_.hubs()) {
    const Session* session = find(id);
    if (session && session->has_key_pair && replicator_.is_synced(id)) ++count;
  }
  return count;
}

bool RecordService::is_synced_with_two_hubs() const {
  const std::size_t others = authority_.hubs().size() - authority_.hubs().count(self_.id);
  return count_synced_hubs() >= std::min<std::size_t>(others, 2);
}

bool RecordService::is_up_to_date() const {
  if (!config_.hub || authority_.hubs().size() > 1) return is_synced_with_a_hub();
  const auto is_synced = [&](const auto& peer) { return replicator_.is_synced(peer.first); };
  const bool is_alone = authority_.all<records::Lease>().size() == 1;
  return !is_incomplete() &&
         (is_new_ || is_alone || std::ranges::any_of(directory_.peers(), is_synced));
}

// A member must not be able to open a node by replaying an old policy, so a peer that has lost
// records waits for a hub. A hub may be the only one, and accepts a policy from anyone.
void RecordService::update_completeness() {
  check_unreadable();
  const auto certificate = records::parse_certificate(own_.chain);
  has_reached_checkpoint_ = !certificate || authority_.has_reached(certificate->terms().checkpoint);
  if (loss_ == PolicyLoss::kNone) return;
  const bool has_policy = authority_.current<records::Policy>() != nullptr;
  const bool is_recovered = is_synced_with_a_hub() ? has_policy || loss_ == PolicyLoss::kUnknown
                                                   : has_policy && config_.hub;
  if (!is_recovered) return;
  loss_ = PolicyLoss::kNone;
  changes_.affects_trust = true;
  out_.store(kPolicyLossRecord, write_policy_loss(loss_));
  out_.notice(Notice::Level::kInfo, {}, "the access rules are recovered and apply again");
}

// The override names the whole set. A switch would also let every later record pass, and so would a
// time, since the signer chooses that.
void RecordService::check_unreadable() {
  const std::vector<RecordPtr> critical =
      critical_unreadable(authority_, validation_time(clock_.sampled_at));
  const bool was_blocked = is_blocked();
  const bool is_ignored =
      critical.empty() || override_code(authority_) == config_.ignore_unreadable;
  blocking_record_ = is_ignored ? nullptr : records::Authority::newest(critical);
  if (is_blocked() == was_blocked) return;
  changes_.affects_trust = true;
  if (is_blocked()) return emit(*incompleteness());
  out_.notice(Notice::Level::kInfo, {},
              "unreadable records no longer make this node deny all traffic");
}

std::optional<Notice> RecordService::ignored_records() const {
  if (is_blocked()) return std::nullopt;
  const auto warning = [&](const RecordPtr& record, const char* effect) {
    return Notice{Notice::Level::kWarning, HealthCode::kUnreadable,
                  describe_unreadable(authority_, *record) + effect, true};
  };
  if (const auto critical = critical_unreadable(authority_, validation_time(clock_.sampled_at));
      !critical.empty())
    return warning(critical.front(),
                   "; network.ignore_unreadable ignores it, so this node may allow access that was "
                   "taken away");
  for (const RecordPtr& record : authority_.unreadable_records()) {
    if (record->is_optional())
      return warning(record, "; it is optional, and takes effect when this node is upgraded");
  }
  return std::nullopt;
}

std::optional<Notice> RecordService::incompleteness() const {
  if (is_blocked()) {
    return Notice{Notice::Level::kError, HealthCode::kUnreadable,
                  describe_unreadable(authority_, *blocking_record_) +
                      "; all traffic is denied until this node is upgraded or the record is voided "
                      "(override code " +
                      override_code(authority_) + ")",
                  true};
  }
  if (loss_ != PolicyLoss::kNone) {
    return Notice{
        Notice::Level::kError, Errc::kFile,
        std::string(
            "the stored access rules or revocations were lost; all traffic is denied until ") +
            (config_.hub ? "another node or a newly applied policy replaces them"
                         : "a hub replaces them"),
        true};
  }
  if (has_reached_checkpoint_) return std::nullopt;
  return Notice{Notice::Level::kError, Errc::kDenied,
                "this node has not yet received the network's access rules, tags and revocations; "
                "all traffic is denied until a hub or peer sends them",
                true};
}

// --- Sessions

void RecordService::handle_session_up(const Session& session, const records::SetDigest& remote) {
  replicator_.connect(*session.id);
  if (config_.hub || session.id->is_hub() || remote != digest()) replicator_.sync(*session.id);
}

void RecordService::handle_session_down(const Id& peer) {
  replicator_.disconnect(peer);
  mismatches_.erase(peer);
}

void RecordService::handle_message(Instant now, Session& session, ConstBytes body) {
  const Id peer = *session.id;
  authority_.set_wall(wall(now));
  const bool was_delivered = is_delivered();
  const std::size_t unconfirmed_before = replicator_.unconfirmed(peer);
  const bool had_request = replicator_.has_request(peer);
  for (const records::Hash& hash : replicator_.handle_message(now, peer, body))
    undelivered_.erase(hash);
  // A hub asks for a sync if the digests keep differing, and whenever its link restarts, which is
  // when receipts can have been lost. Sending the records again elicits new ones.
  if (peer.is_hub() && !had_request && replicator_.has_request(peer)) {
    for (const records::Hash& hash : undelivered_) replicator_.transfer(peer, hash);
  }
  const records::Replicator::Drops drops = replicator_.take_drops();
  out_.count_drop(DropReason::kMalformed, drops.invalid);
  out_.count_drop(DropReason::kRequestLimit, drops.rate_limited);
  out_.count_drop(DropReason::kTableFull, drops.over_quota);
  commit(peer);
  // Replayed leases that have expired must not fill this hub's quota.
  if (authority_.set().usage(self_.identity_key).count > records::kHubQuota.count / 2)
    next_expiry_ = std::min(next_expiry_, now + 1s);
  if (pending_ticket_ && replicator_.unconfirmed(peer) > unconfirmed_before)
    confirmation_tickets_[peer] = *pending_ticket_;
  if (peer.is_hub() && replicator_.is_synced(peer)) is_new_ = false;
  if (loss_ != PolicyLoss::kNone) update_completeness();
  if (!was_delivered && is_delivered()) emit(RecordsDelivered{});
  wake(session);
}

void RecordService::handle_digest(const Id& peer, const records::SetDigest& remote) {
  std::erase_if(undelivered_, [&](const records::Hash& hash) {
    return !authority_.set().find(hash) || !authority_.stands(*authority_.set().get(hash));
  });
  if (remote == digest()) return void(mismatches_.erase(peer));
  auto& [last, count] = mismatches_[peer];
  if (std::exchange(last, remote) != remote) count = 0;
  // The reason why a record was rejected, such as a full quota, may pass.
  constexpr int kMismatchesBetweenSyncs = 300;
  count = (count + 1) % kMismatchesBetweenSyncs;
  if (count == kMismatchesBeforeSync) replicator_.sync(peer);
}

// A session that only carries gossip would otherwise count as used. It catches up once it is.
bool RecordService::is_worth_syncing(const Session& session) const {
  if (config_.hub || session.id->is_hub() || session.wanted || denies_all()) return true;
  const Peer* peer = directory_.find(*session.id);
  return !peer || !peer->is_online();
}

void RecordService::pump(Instant now, Session& session) {
  if (!session.id || !session.is_ready() || !session.has_streams() || !is_worth_syncing(session))
    return;
  // A hub that has lost records must not tell others that they are up to date.
  const records::Replicator::Status status{
      .is_durable = !confirmation_tickets_.contains(*session.id),
      .is_complete = loss_ == PolicyLoss::kNone};
  while (SessionTable::control_outstanding(session) < kRecordBacklogBytes) {
    const auto message = replicator_.poll_message(now, *session.id, status);
    if (!message) return;
    if (sessions_.send_control(session, wire::ControlType::kRecords, *message)) continue;
    replicator_.connect(*session.id);
    return replicator_.sync(*session.id);
  }
}

// --- Proofs

std::vector<RecordPtr> RecordService::proof_of_hub(const Id& hub) const {
  if (!authority_.is_hub(hub)) return {};
  const records::Membership& membership = authority_.hubs().at(hub);
  const records::Provenance from = membership.provenance();
  const RecordPtr confirmation = authority_.confirmation_of(from.enrollment);
  std::vector<RecordPtr> out;
  if (from.issuer != hub) out = proof_of_hub(from.issuer);
  for (const RecordPtr& record :
       {confirmation, authority_.current<records::Revocation>(from.issuer)}) {
    if (record) append_new(out, {authority_.admins().at(record->signer).appointment, record});
  }
  append_new(out, membership.list());
  return out;
}

std::vector<RecordPtr> RecordService::proof() const {
  std::vector<RecordPtr> out = authority_.all<records::Appointment>();
  append_new(out, authority_.all<records::KeptRecords>());
  append_new(out, authority_.all<records::Removal>());
  for (const auto& [id, membership] : authority_.hubs()) append_new(out, proof_of_hub(id));
  append_new(out, {authority_.confirmation_of(self_.provenance.enrollment)});
  append_new(out, {authority_.binding_of(self_.provenance)});
  append_new(out, authority_.all<records::Ownership>(self_.id));
  for (const RecordPtr& record : authority_.all<records::Revocation>()) {
    if (record->as<records::Revocation>().id.is_hub()) append_new(out, {record});
  }
  return out;
}

void RecordService::send_proof(Instant now, Session& session) {
  WorkBudget::Payer payer = WorkBudget::SessionNumber{session.handle.value()};
  if (session.is_ready()) payer = *session.id;
  if (work_.is_exhausted(now, payer, WorkClass::kBulk))
    return out_.count_drop(DropReason::kRequestLimit);
  work_.charge(now, payer, WorkClass::kBulk, kProofCost);
  send_proof_frames(session, proof());
}

void RecordService::send_proof_frames(Session& session, std::span<const RecordPtr> list) {
  std::vector<std::vector<RecordPtr>> frames;
  std::size_t size = kFrameRecordsBytes;
  for (const RecordPtr& record : list) {
    size += record->size;
    if (size > kFrameRecordsBytes) {
      frames.emplace_back();
      size = record->size;
    }
    frames.back().push_back(record);
  }
  // The offset is pseudorandom, because several nodes may be asking in turn.
  const std::size_t first = frames.size() > kProofFramesMax
                                ? records::hash_of(records::encode(++proofs_sent_)).front()
                                : 0;
  for (std::size_t i = 0; i < std::min(frames.size(), kProofFramesMax); ++i)
    send_frame(session, wire::FrameType::kProof, frames[(first + i) % frames.size()]);
}

void RecordService::handle_proof(Instant now, Session& session, ConstBytes body) {
  std::vector<RecordPtr> list = records::parse_records(body);
  if (list.empty()) return out_.count_drop(DropReason::kMalformed);
  // Anyone can send a proof, so it must not be a way around the replicator's limits on updates.
  std::erase_if(list, [&](const RecordPtr& record) {
    const auto* lease = record->get_if<records::Lease>();
    if (record->get_if<records::Departure>()) {
      const Id node = authority_.peer_id(record->signer);
      return !session.is_ready() || authority_.current<records::Departure>(node) != nullptr;
    }
    if (!lease) return !record->is_administrative();
    return lease->enrollment.role != Role::kHub ||
           authority_.is_hub(authority_.hub_id(lease->enrollment.identity));
  });
  if (merge(list) && !session.hello.is_complete()) session.hello.challenge(now);
}

void RecordService::send_frame(Session& session, wire::FrameType type,
                               std::span<const RecordPtr> list) {
  if (std::ranges::any_of(list, [&](const RecordPtr& record) { return is_withheld(record); })) {
    if (held_frames_.size() >= kHeldFramesMax) return out_.count_drop(DropReason::kReplyQueueFull);
    held_frames_.emplace(withheld_.rbegin()->first,
                         HeldFrame{session.handle, type, {list.begin(), list.end()}});
    return;
  }
  std::array<std::byte, kFrameBytesMax> frame;
  sessions_.push_long_frame(session, ConstBytes(frame).first(wire::write_frame(
                                         type, records::encode_records(list), frame)));
}

// --- Driver

// A change of trust visits every peer, and many nodes can leave together without an admin.
RecordChanges RecordService::take_changes(Instant now) {
  if (has_departures_ && kDepartureLimit.try_consume(now, departures_bucket_)) {
    has_departures_ = false;
    changes_.affects_trust = true;
  }
  if (std::exchange(has_new_repeated_, false)) {
    repeat_delay_ = kFirstRepeatDelay;
    repeat_at_ = earlier(repeat_at_, now + kFirstRepeatDelay);
  }
  return std::exchange(changes_, {});
}

void RecordService::handle_timeout(Instant now) {
  // Needs no timer of its own, since heartbeats are far more frequent.
  if (next_expiry_ <= now) {
    next_expiry_ = now + kRecordExpiryInterval;
    // Records that arrive in 1970 would later seem to have been held for decades.
    if (!clock_.lead && collector_.collect(wall(now), authority_.admin_key_of(self_.id) != nullptr))
      out_.store("held-since", collector_.write());
    check_unreadable();
    commit(self_.id);
  }
  if (repeat_at_ && *repeat_at_ <= now) repeat_revocations(now);
  for (const Id& peer : replicator_.take_ready(now)) {
    if (const Session* session = find(peer)) wake(*session);
  }
}

std::optional<Instant> RecordService::next_timeout() const {
  if (!changes_.empty()) return Instant{};
  const std::optional<Instant> next = earlier(repeat_at_, replicator_.next_timeout());
  return has_departures_ ? earlier(kDepartureLimit.next_allowed(departures_bucket_), next) : next;
}

}  // namespace ginnel::node
