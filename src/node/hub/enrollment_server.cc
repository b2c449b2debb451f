#include "node/hub/enrollment_server.h"

#include "base/problem_ids.h"
#include "node/core/heartbeat_timing.h"
#include "proto/records/codec.h"
#include "proto/wire/join.h"

namespace ginnel::node {
namespace {

using wire::RejectCode;

// A few nodes suffice, since in a small network each knows every peer announced since it started.
constexpr std::size_t kResyncQueriesMax = 8;
// JOINED must fit the smallest path, since a joiner does not discover its MTU.
constexpr std::size_t kJoinedRecordsBytes = (wire::kFragmentsMax - 1) * kSafePlaintextBytes;
// Allows for a slow clock on another hub.
constexpr std::uint64_t kResyncGraceSeconds = 3600;

}  // namespace

void EnrollmentServer::start(Instant now, const PersistentState& stored) {
  if (!leases_.is_enabled() || (stored.is_new() && !records_.has_lost_records())) return;
  resync_until_ = now + kResyncDuration;
  restored_at_ = records::decode<std::uint64_t>(stored.restored).value_or(0);
  for (const records::RecordPtr& record : stored.records) {
    const auto* lease = record->get_if<records::Lease>();
    if (lease && record->signer == self_.identity_key)
      last_enrollment_ = std::max(last_enrollment_, std::min(lease->enrolled_at, record->time));
  }
}

// --- JOIN

Result<records::Enrollment, Rejection> EnrollmentServer::authenticate(Instant now,
                                                                      const Session& session,
                                                                      ConstBytes body) {
  const auto join = out_.parsed(wire::parse_join(body));
  if (!leases_.is_enabled()) return Fail(Rejection{RejectCode::kNotAHub, "this node is not a hub"});
  if (!join)
    return Fail(Rejection{RejectCode::kVersion, "the hub runs a different version of ginnel"});
  // Checked first, so that the token still works after the upgrade.
  const std::uint8_t version = std::max(join->version, session.hello.negotiated().version);
  if (version < requirement_of(records_.level()).wire_version) {
    // Anyone can cause this warning, so it must not suppress the others.
    out_.warn_rate_limited(now, next_version_warning_, {},
                           "refused to enroll a node: its release of Ginnel is older than " +
                               requirement_of(records_.level()).release_text());
    return Fail(Rejection{RejectCode::kVersion,
                          too_old_text(records_.level()) + ", and use the same token"});
  }
  // The record may be the cancellation of this token.
  if (records_.is_blocked())
    return Fail(Rejection{RejectCode::kVersion,
                          "the hub cannot read all of the network's records; upgrade the hub"});
  const std::vector<records::RecordPtr> token = records::parse_records(join->records);
  const auto enrollment = records::decode<records::Enrollment>(join->enrollment);
  if (token.size() != 2 || !token[0]->get_if<records::Appointment>() || !enrollment ||
      !records::conforms_to(*enrollment, *token[1]))
    return Fail(Rejection{RejectCode::kMalformed, "malformed request"});

  // The token carries its invitation, so it works at a hub that has never heard of it.
  records_.merge(token);
  const records::Authority& authority = trust_.authority();
  if (authority.admins().contains(token[1]->signer) && !authority.stands(*token[1]))
    return Fail(
        Rejection{RejectCode::kTokenCancelled, "the admin key that created the token was removed"});
  if (!authority.set().find(token[1]->hash) ||
      !records::has_valid_signatures(*enrollment, *token[1]))
    return Fail(Rejection{RejectCode::kTokenInvalid, "unknown token"});
  if (authority.is_revoked(self_.id))
    return Fail(Rejection{RejectCode::kNotAHub, "the hub was revoked"});
  // A restarted hub is still collecting certificates, and a new one may lack the records that show
  // which tokens and names are in use.
  if (resync_until_ > now || !authority.is_hub(self_.id) ||
      (records_.is_new() && !self_.provenance.is_direct))
    return Fail(Rejection{RejectCode::kBusy, "the hub is starting; try again in a few seconds"});
  if (token[1]->version < restored_at_) {
    out_.warn_rate_limited(
        now, next_warning_, HealthCode::kNoNewcomers,
        "refused a token from before the restore; start an existing node, or replace the token");
    return Fail(Rejection{RejectCode::kBusy,
                          "the hub was restored and may not know that this token is spent; start "
                          "an existing node, or use a new token"});
  }
  return *enrollment;
}

void EnrollmentServer::handle_join(Instant now, Session& session, ConstBytes body) {
  const auto enrollment = authenticate(now, session, body);
  if (!enrollment) return reject(now, session, enrollment.error());
  const Id id = wire::derive_id(trust_.network(), enrollment->role, enrollment->identity);
  // The joiner has repeated its request during the commit, perhaps in a new session.
  if (const auto waiting = pending_.find(id); waiting != pending_.end())
    return void(waiting->second.peer = session.handle);

  const auto before = leases_.registry().find(id);
  const auto membership = leases_.enroll(now, *enrollment);
  if (!membership) return reject(now, session, membership.error());
  const bool is_new = !before || before->membership.invitation != membership->invitation;
  // Other nodes can present the same token during the commit, so the use counts from now on.
  if (is_new) leases_.count_use(now, *membership);
  const auto ticket = records_.pending_ticket();
  const PendingJoin join{ticket.value_or(0), session.handle, *membership, is_new, now};
  if (!records_.is_withheld(membership->lease)) return finish(join);
  pending_.emplace(id, join);
}

// Only the hub's operator can fix an internal error.
void EnrollmentServer::reject(Instant now, Session& session, const Rejection& reason) {
  (void)sessions_.push_frame(session,
                             wire::Rejected{wire::FrameType::kJoin, reason.code, reason.text});
  if (reason.code == RejectCode::kInternal)
    out_.warn_rate_limited(now, next_warning_, HealthCode::kNoNewcomers,
                           "cannot enroll a node with a valid token: " + reason.text);
}

void EnrollmentServer::finish(const PendingJoin& join) {
  const records::Membership& membership = join.membership;
  if (join.is_new) {
    out_.notice(Notice::Level::kInfo, {},
                "enrolled " + membership.enrolled_name() + " " + membership.id().text() +
                    " with token " + records::short_id(membership.invitation->hash));
  }
  Session* session = find(join.peer);
  if (!session) return;

  // Hubs that do not fit, or whose proof is still being committed, are learned later.
  std::vector<records::RecordPtr> list = membership.list();
  std::vector<records::RecordPtr> hubs = trust_.authority().all<records::HubInfo>();
  std::ranges::stable_sort(
      hubs, {}, [&](const records::RecordPtr& info) { return info->signer != self_.identity_key; });
  for (const records::RecordPtr& info : hubs) {
    std::vector<records::RecordPtr> longer = list;
    records::append_new(longer, records_.proof_of_hub(trust_.authority().hub_id(info->signer)));
    const auto is_withheld = [&](const auto& record) { return records_.is_withheld(record); };
    const bool is_other_hub = info->signer != self_.identity_key;
    if (is_other_hub && std::ranges::any_of(longer, is_withheld)) continue;
    longer.push_back(info);
    if (records::encode_records(longer).size() <= kJoinedRecordsBytes) list = std::move(longer);
  }
  const ByteVector encoded = records::encode_records(list);
  std::array<std::byte, kFrameBytesMax> frame;
  sessions_.push_long_frame(
      *session, ConstBytes(frame).first(wire::write_frame(wire::Joined{encoded}, frame)));
}

void EnrollmentServer::handle_stored(std::uint64_t ticket) {
  std::erase_if(pending_, [&](const auto& entry) {
    if (entry.second.ticket <= ticket) finish(entry.second);
    return entry.second.ticket <= ticket;
  });
}

// Rolls back the enrollment, releasing the token and the name.
void EnrollmentServer::handle_store_failed(std::uint64_t ticket) {
  std::erase_if(pending_, [&](const auto& entry) {
    const auto& [id, join] = entry;
    if (join.ticket != ticket) return false;
    if (join.is_new) {
      records_.retract(join.membership.lease->hash);
      leases_.refund_use(join.at, join.membership);
      trust_.pins().release(id);
    }
    if (Session* session = find(join.peer))
      reject(join.at, *session, {RejectCode::kInternal, "the hub cannot write its state to disk"});
    return true;
  });
}

// --- Resync

bool EnrollmentServer::predates_restore(const Id& id) const {
  const Peer* peer = directory_.find(id);
  return peer && peer->record.enrolled_at * 1'000'000 < restored_at_;
}

void EnrollmentServer::end_restore(Instant now) {
  restored_at_ = 0;
  out_.store(kRestoredRecord, ByteVector());
  resync_until_ = now + kResyncDuration;
}

void EnrollmentServer::handle_session_up(Instant now, Session& session) {
  const bool is_earlier = predates_restore(*session.id);
  if (session.id->is_hub()) {
    if (is_earlier) end_restore(now);
    return;
  }
  const bool is_wanted =
      resync_until_ > now && queried_.size() < kResyncQueriesMax && !queried_.contains(*session.id);
  if (!is_wanted && !is_earlier) return;
  queried_.insert(*session.id);
  sessions_.send_control(
      session, wire::ControlType::kResyncRequest,
      records::encode(last_enrollment_ - std::min(last_enrollment_, kResyncGraceSeconds)));
}

void EnrollmentServer::handle_resync_response(Instant now, const Session& session,
                                              ConstBytes body) {
  if ((resync_until_ <= now && restored_at_ == 0) || !queried_.contains(*session.id))
    return out_.count_drop(DropReason::kUnauthorized);
  if (body.empty()) {
    if (predates_restore(*session.id)) end_restore(now);
  } else if (const auto certificate = out_.parsed(records::parse_certificate(body))) {
    records_.merge(certificate->list());
  }
}

}  // namespace ginnel::node
