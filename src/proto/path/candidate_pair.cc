#include "proto/path/candidate_pair.h"

#include "base/timers.h"
#include "proto/path/measurement_budget.h"

namespace ginnel::path {

void CandidatePair::set_state(PairState state, Instant now) {
  if (state == state_) return;
  if (state == PairState::kValidated && state_ != PairState::kDead) monitor.reset_loss();
  if (state != PairState::kValidated) mtu.stop();
  state_ = state;
  since_ = now;
  next_probe_.reset();
}

void CandidatePair::start_round(Instant now) {
  if (state_ == PairState::kValidated || state_ == PairState::kDead) return;
  set_state(PairState::kWaiting, now);
  packets_ = 0;
  has_received_ = false;
  died_ = false;
}

void CandidatePair::start_probing(Instant now) {
  if (state_ != PairState::kWaiting && state_ != PairState::kFailed) return;
  if (packets_ >= packets_max()) return;
  set_state(PairState::kProbing, now);
  pacing_ = kPacing;
  next_probe_ = now;
}

int CandidatePair::packets_max() const {
  if (has_received_) return kAuthenticatedPacketsMax;
  const bool off_link_private = options_.kind == CandidateKind::kHost &&
                                options_.path_kind != PathKind::kLan &&
                                options_.remote.address.is_private();
  return off_link_private ? kOffLinkPrivatePacketsMax : kPacketsMax;
}

// The first packet on an unvalidated pair triggers an immediate check (RFC 8445 section 7.3.1.4).
void CandidatePair::on_received(Instant now, bool trigger_check) {
  monitor.on_received(now);
  if (state_ == PairState::kValidated || !trigger_check) return;
  if (state_ == PairState::kDead) {
    if (now - last_probe_ >= kCheckInterval) next_probe_ = now;
    return;
  }
  const bool first = !has_received_;
  has_received_ = true;
  if (state_ == PairState::kProbing && first) {
    next_probe_ = now;
  } else {
    start_probing(now);
  }
}

void CandidatePair::on_probe_sent(Instant now) {
  last_probe_ = now;
  if (state_ == PairState::kProbing) {
    ++packets_;
    const bool more = packets_ < packets_max();
    next_probe_ = now + (more ? pacing_ : kResponseTimeout);
    pacing_ *= 2;
  } else {
    next_probe_.reset();
    if (state_ == PairState::kValidated) monitor.expect_reply(now);
  }
}

void CandidatePair::validate(Instant now) {
  set_state(PairState::kValidated, now);
  died_ = false;
}

void CandidatePair::mark_dead(Instant now) {
  set_state(PairState::kDead, now);
  died_ = true;
  next_probe_ = now;
}

void CandidatePair::reset(Instant now) {
  set_state(PairState::kWaiting, now);
  died_ = false;
}

void CandidatePair::mark_suspect(Instant now) {
  if (state_ != PairState::kValidated) return;
  monitor.mark_suspect(now);
  next_probe_ = now;
}

void CandidatePair::upgrade_kind(CandidateKind kind, PathKind path_kind) {
  if (options_.kind != CandidateKind::kPeerReflexive && kind <= options_.kind) return;
  options_.kind = kind;
  options_.path_kind = path_kind;
}

std::optional<Instant> CandidatePair::next_timeout(const Usage& usage) const {
  auto out = probe_due(usage);
  if (state_ == PairState::kValidated) out = earlier(out, monitor.deadline());
  if (state_ == PairState::kDead) out = earlier(out, since_ + kDeadProbeDuration);
  return out;
}

std::optional<Instant> CandidatePair::probe_due(const Usage& usage) const {
  switch (state_) {
    case PairState::kProbing: return next_probe_;
    case PairState::kDead: return next_probe_ ? *next_probe_ : last_probe_ + kDeadProbeInterval;
    case PairState::kValidated:
      if (!usage.selected && !usage.in_use && !monitor.awaiting_reply_since()) return std::nullopt;
      return validated_probe_due(usage);
    case PairState::kWaiting:
    case PairState::kFailed: break;
  }
  return std::nullopt;
}

// While a reply is overdue, probe after kFirstCheckAfter and then every kCheckInterval, but at
// least 1.5 RTT apart. Otherwise probe for heartbeats, keepalives and RTT samples.
Instant CandidatePair::validated_probe_due(const Usage& usage) const {
  if (next_probe_) return *next_probe_;
  const Nanoseconds rtt_wait = monitor.rtt().value_or(0ns) * 3 / 2;
  if (const auto since = monitor.awaiting_reply_since()) {
    if (monitor.is_suspect()) return last_probe_ + kSuspectCheckInterval;
    const bool already_probed = last_probe_ > *since;
    return already_probed ? last_probe_ + std::max(kCheckInterval, rtt_wait)
                          : *since + std::max(kFirstCheckAfter, rtt_wait);
  }
  const Instant last_receive = monitor.last_received().value_or(since_);
  // A backup path is only of use while its NAT mappings last.
  if (!usage.selected)
    return last_probe_ + (usage.is_sparse ? std::min(usage.keepalive, kSparseBackupProbeInterval)
                                          : kBackupProbeInterval);
  if (!usage.in_use) return last_receive + usage.keepalive;
  const Nanoseconds silence = usage.is_sparse ? usage.keepalive : kHeartbeatInterval;
  // With acknowledgments, probes only serve the comparison with the backup paths.
  const Nanoseconds interval = usage.has_acks ? kBackupProbeInterval : kRttProbeInterval;
  return std::min(last_receive + silence,
                  *monitor.last_probe() + stretched(interval, usage.stretch));
}

bool CandidatePair::poll_due(Instant now, const Usage& usage) {
  if (is_validated() && monitor.health(now) == Health::kDead) {
    mark_dead(now);
    if (!usage.selected) set_state(PairState::kFailed, now);  // do not keep probing a dead backup
    return false;
  }
  if (state_ == PairState::kDead && now - since_ >= kDeadProbeDuration)
    set_state(PairState::kFailed, now);
  const auto due = probe_due(usage);
  if (!due || *due > now) return false;
  if (state_ == PairState::kProbing && packets_ >= packets_max())
    set_state(PairState::kFailed, now);
  return state_ != PairState::kFailed;
}

}  // namespace ginnel::path
