// One hole punching round between initiator A and responder B:
//
// 1. A primes its NAT with low-TTL packets that expire before B's NAT, where they would create a
//    conflicting Linux conntrack entry. Public, mapped and LAN candidates are probed immediately.
// 2. After kPrimeDelay, A sends CALL_ME_MAYBE through the relay with the primed flag.
// 3. B primes, probes A's candidates at full TTL, and sends a CALL_ME_MAYBE reply.
// 4. On that reply or a probe from B, A probes at full TTL.
// 5. Each side responds to probes and probes their (peer-reflexive) source. A response validates
//    the pair.
//
// If A knows no candidates, it omits the primed flag; B primes, replies and waits. A then probes at
// full TTL and sends a second CALL_ME_MAYBE, because its probes may be dropped by a carrier NAT
// that B's priming did not reach. If both sides start at once, each acts as B.
#include <algorithm>
#include <utility>

#include "proto/path/agent.h"

namespace ginnel::path {
namespace {

// Delay between priming and full-TTL packets.
constexpr Nanoseconds kPrimeDelay = 50ms;
// CALL_ME_MAYBE is retransmitted because UDP relays are lossy.
constexpr int kCallsMax = 3;
constexpr Nanoseconds kCallRetryInterval = 300ms;
constexpr Nanoseconds kRoundDuration = 3s;
// Delays between failed rounds.
constexpr std::array<Nanoseconds, 5> kRetryBackoff = {1s, 5s, 15s, 60s, 60s};
constexpr Nanoseconds kSparseRetryInterval = 5min;  // replaces the last delay
constexpr Nanoseconds kLanRetryInterval = 30s;
// A small sealed probe at IP level: 48 bytes inside, 32 sealed, 28 or 48 of UDP and IP.
constexpr std::size_t kProbeIpBytes = 128;

}  // namespace

void PathAgent::maybe_start_round(Instant now) {
  const bool backing_off = timers_.is_set(Timer::kRetry) && failures_ > 0;
  if (round_.running || backing_off || now >= demand_until_) return;
  // A working direct path needs no round, unless a LAN path may have appeared: this host has joined
  // another network, or a LAN that failed may be back.
  if (!has_direct_path() || must_announce_ || is_lan_retry_due(now)) start_round(now);
}

// Returns true if a LAN path that once worked has failed, and no other LAN path replaces it.
bool PathAgent::is_lan_retry_due(Instant now) const {
  return selected_->kind != PathKind::kLan &&
         std::ranges::any_of(pairs_, [&](const CandidatePair& pair) {
           return pair.state() == PairState::kFailed && pair.last_received() &&
                  now - pair.since() >= kLanRetryInterval &&
                  filter_.is_local(pair.remote().address);
         });
}

void PathAgent::start_round(Instant now) {
  init_round(now);
  const bool can_call = config_.punch && !config_.is_to_hub && !relays_.empty();
  if (can_call) prime_all(now);
  for (CandidatePair& pair : pairs_) {
    if (is_directly_reachable(pair)) pair.start_probing(now);
  }
  if (can_call) {
    round_.calls_left = kCallsMax;
    timers_.set(Timer::kCall, round_.primed ? now + kPrimeDelay : now);
  }
  refresh_reason();
}

// Also used for rounds started by the peer, so that two failing peers do not trigger each other
// forever.
void PathAgent::init_round(Instant now) {
  round_ = {.running = true};
  round_started_at_ = now;
  timers_.stop(Timer::kRetry);
  timers_.stop(Timer::kCall);
  timers_.set(Timer::kRoundEnd, now + kRoundDuration);
  merge_candidates(now);
  for (CandidatePair& pair : pairs_) pair.start_round(now);
}

// New candidates on either side reset the backoff.
void PathAgent::on_candidates_changed(Instant now) {
  if (has_direct_path()) return;
  failures_ = 0;
  if (round_.running && round_.call_sent && config_.punch) send_call_me_maybe(round_.peer_ready);
  timers_.stop(Timer::kRetry);
  maybe_start_round(now);
}

// Creates a pair for each candidate and removes inactive pairs that are no longer advertised.
void PathAgent::merge_candidates(Instant now) {
  std::vector<Candidate> all = signaled_candidates_;
  all.insert(all.end(), table_candidates_.begin(), table_candidates_.end());
  all = filter_.accept(all);
  std::erase_if(pairs_, [&](const CandidatePair& pair) {
    const bool idle = pair.state() == PairState::kWaiting || pair.state() == PairState::kFailed;
    const bool selected = selected_ && selected_->endpoint == pair.remote();
    return idle && !selected && !pair.has_received() &&
           std::ranges::find(all, pair.remote(), &Candidate::endpoint) == all.end();
  });
  for (const Candidate& candidate : all) {
    if (CandidatePair* const pair = find_pair(candidate.endpoint)) {
      pair->upgrade_kind(candidate.kind, direct_kind(candidate.kind, candidate.endpoint, filter_));
    } else {
      add_pair(now, candidate);
    }
  }
}

// Returns true if the address needs no hole punching.
bool PathAgent::is_directly_reachable(const CandidatePair& pair) const {
  return pair.kind() == CandidateKind::kPublic || pair.kind() == CandidateKind::kMapped ||
         filter_.is_local(pair.remote().address);
}

void PathAgent::prime_all(Instant now) {
  for (CandidatePair& pair : pairs_) {
    if (pair.state() == PairState::kWaiting && !is_directly_reachable(pair)) prime(now, pair);
  }
  round_.primed = !pairs_.empty();
}

void PathAgent::prime(Instant now, CandidatePair& pair) {
  // A private address outside our subnets is allowed so few packets that none is spent on priming.
  if (pair.packets() > 0 || pair.packets_max() < CandidatePair::kPacketsMax) return;
  for (const std::uint8_t ttl : prime_ttls()) send_probe(now, pair, 0, ttl);
}

// TTL 2 expires one hop past our NAT. A double NAT needs 3 or 4, but those may reach a nearby
// peer's NAT and cause a conntrack conflict, so use them only after a failure.
std::vector<std::uint8_t> PathAgent::prime_ttls() const {
  if (failures_ == 0) return {2};
  if (failures_ == 1) return {2, 3};
  return {2, 3, 4};
}

void PathAgent::on_call_timer(Instant now) {
  if (!round_.running || !config_.punch) return;
  if (round_.reply_due) {
    round_.reply_due = false;
    send_call_me_maybe(true);
    return;
  }
  // A probe from the peer normally makes the call unnecessary. After a network change, the peer
  // still needs it to learn our new LAN candidates.
  if ((round_.peer_ready && !must_announce_) || round_.calls_left == 0) return;
  --round_.calls_left;
  round_.call_sent = true;
  round_.sent_unprimed = !round_.primed;
  send_call_me_maybe(false);
  const auto rtt = best_relay() ? best_relay()->monitor.rtt() : std::nullopt;
  timers_.set(Timer::kCall, now + std::max(kCallRetryInterval, rtt.value_or(0ns) * 2));
}

void PathAgent::send_call_me_maybe(bool reply) {
  const RelayPath* const relay = best_relay();
  if (!relay) return;
  outgoing_.push({.path = relay->relay.path,
                  .to = relay->relay.endpoint,
                  .body = CallMeMaybe{.transaction = rng_.u64(),
                                      .primed = round_.primed,
                                      .reply = reply,
                                      .nat = local_nat_,
                                      .candidates = advertised_candidates(),
                                      .punch_disabled = !config_.punch,
                                      .search_disabled = !config_.search}});
}

std::vector<Candidate> PathAgent::advertised_candidates() const {
  if (!config_.punch) return {};
  std::vector<Candidate> out = filter_.local_candidates();
  for (Candidate& candidate : out) {
    if (candidate.kind == CandidateKind::kPeerReflexive)
      candidate.kind = CandidateKind::kServerReflexive;
  }
  if (out.size() > kCandidatesMax) out.resize(kCandidatesMax);
  return out;
}

Result<void, Drop> PathAgent::handle_call_me_maybe(Instant now, ConstBytes body) {
  auto parsed = wire::parse<CallMeMaybe>(body);
  if (!parsed) return Fail(Drop::kMalformed);
  if (!seen_calls_.insert(parsed->transaction)) return Fail(Drop::kReplayed);
  now_ = now;
  is_peer_punch_disabled_ = parsed->punch_disabled;
  is_peer_search_disabled_ = parsed->search_disabled;
  if (!config_.punch && !parsed->reply) send_call_me_maybe(true);  // a refusal
  if (!config_.punch || parsed->punch_disabled) return Fail(Drop::kDisabled);
  dormant_ = false;
  must_announce_ = false;  // this is a reply, or gets one
  remote_nat_ = parsed->nat;
  signaled_candidates_ = filter_.accept(parsed->candidates);
  if (round_.running) {
    merge_candidates(now);
  } else {
    init_round(now);
  }
  // A new CALL_ME_MAYBE suggests that the peer has moved. Revalidate the current path now instead
  // of waiting for it to time out.
  if (selected_pair() && !parsed->reply) selected_pair()->mark_suspect(now);
  const bool peer_primed = parsed->primed || parsed->reply;
  prime_all(now);
  if (peer_primed) on_peer_ready(now);
  for (CandidatePair& pair : pairs_) {
    if (is_directly_reachable(pair)) pair.start_probing(now);
  }
  // The caller has primed, and waits for this reply before it probes at full TTL.
  if (!parsed->reply && peer_primed) send_call_me_maybe(true);
  // We called without knowing any candidate, so the peer has only primed. Now that we have primed
  // too, it may probe.
  if (parsed->reply && std::exchange(round_.sent_unprimed, false)) send_call_me_maybe(true);
  // The other end of that case: our reply makes the caller probe at full TTL, so our primers need a
  // head start.
  if (!parsed->reply && !peer_primed) {
    round_.reply_due = true;
    timers_.set(Timer::kCall, now + kPrimeDelay);
  }
  refresh_reason();
  return {};
}

// Starts full-TTL probing.
void PathAgent::on_peer_ready(Instant now) {
  if (!round_.running) return;
  round_.peer_ready = true;
  for (CandidatePair& pair : pairs_) pair.start_probing(now);
}

// Prevents hubs and peers from using us to flood a victim. Addresses that have sent an
// authenticated packet skip the per-peer limits, but not the node-wide budget.
bool PathAgent::consume_probe_budget(Instant now, const CandidatePair& pair) {
  const bool known = pair.is_validated() || pair.state() == PairState::kDead || pair.has_received();
  if (!known) {
    const bool within_limits = round_.packets < kPunchPacketsMax &&
                               round_.bytes + kProbeIpBytes <= kPunchBytesMax &&
                               unvalidated_probes_.has_capacity(now);
    if (!within_limits) {
      round_.budget_exhausted = true;
      return false;
    }
  }
  if (!budget_.allow(now, pair.remote().address, successor_ == pair.remote())) {
    round_.budget_exhausted = true;
    return false;
  }
  if (known) return true;
  ++round_.packets;
  round_.bytes += kProbeIpBytes;
  unvalidated_probes_.record(now);
  return true;
}

void PathAgent::end_round(Instant now) {
  round_.running = false;
  must_announce_ = false;
  timers_.stop(Timer::kCall);
  if (has_direct_path()) {
    failures_ = 0;
  } else {
    const std::size_t step = std::min(failures_, kRetryBackoff.size() - 1);
    const bool saves_probes = step == kRetryBackoff.size() - 1 && is_sparse(now);
    timers_.set(Timer::kRetry, now + (saves_probes ? kSparseRetryInterval : kRetryBackoff[step]));
    ++failures_;
    failure_ = diagnose_failure();
  }
  refresh_reason();
}

std::optional<Reason> PathAgent::punch_failure() const {
  return failures_ > 0 ? std::optional(failure_) : std::nullopt;
}

// The peer has proven the address, whose probe budget the failed rounds may have used up.
void PathAgent::add_punched(Instant now, const Endpoint& remote) {
  budget_.mark_validated(now, remote.address);
  dormant_ = false;
  CandidatePair* pair = find_pair(remote);
  if (!pair) pair = add_pair(now, {CandidateKind::kPeerReflexive, remote});
  if (pair) pair->on_received(now, true);
}

bool PathAgent::is_validated(const Endpoint& remote) const {
  const CandidatePair* const pair = find_pair(remote);
  return pair && pair->is_validated();
}

std::optional<Instant> PathAgent::last_received_from(const Endpoint& remote) const {
  const CandidatePair* const pair = find_pair(remote);
  return pair ? pair->last_received() : std::nullopt;
}

}  // namespace ginnel::path
