#include "node/sessions/crash_detector.h"

#include "base/reader.h"

namespace ginnel::node {
namespace {

// A confirmation takes 1.2 s on a clean path with a low RTT.
constexpr int kConfirmationRoundsMin = 16, kConfirmationRoundsMax = 96;
constexpr Nanoseconds kConfirmationIntervalMin = 75ms;
constexpr std::size_t kConfirmationRelaysMax = 2;
// Packets that a peer sent before it died can arrive after the error, on a slower path.
constexpr Nanoseconds kLastPacketsDelayMax = 600ms;
// Refuted errors are ignored until they pause. A continuous forgery therefore gets one
// confirmation, and not a new chance every second for all probes to be lost. A stray error must not
// hide a crash that follows, so a short pause is enough a few times.
constexpr Nanoseconds kRefutedErrorsPause = 30s, kRefutedErrorsShortPause = 3s;
constexpr int kShortPausesMax = 2;
// For a new caller of a peer that was reported earlier. Linux sends one ICMP error per second.
constexpr Nanoseconds kErrorRecheckInterval = 500ms;

// Only someone on the path knows the random receiver index (compare RFC 8085, section 5.2).
bool quotes_data_of(const Session& session, ConstBytes quote) {
  Reader r(quote);
  if (quote.size() < 8 || r.u32le() != static_cast<std::uint32_t>(wireguard::MessageType::kData))
    return false;
  const wireguard::ReceiverIndex index(r.u32le());
  return std::ranges::count(session.key_pairs, index, &wireguard::KeyPair::remote_index) > 0;
}

// Returns enough rounds for the path's usual loss to take all of them once in a million times.
int confirmation_rounds(double loss) {
  int rounds = 0;
  for (double all_lost = 1; all_lost > 1e-6 && rounds < kConfirmationRoundsMax; ++rounds)
    all_lost *= loss;
  return std::max(rounds, kConfirmationRoundsMin);
}

}  // namespace

void CrashDetector::handle_port_unreachable(Instant now, const Endpoint& to, ConstBytes quote) {
  Session* session = sessions_.find(wireguard::Route{kSocket, to});
  if (const auto it = by_endpoint_.find(to); !session && it != by_endpoint_.end())
    session = find(it->second);
  if (!session || !session->is_ready() || !session->id || !quotes_data_of(*session, quote)) return;
  Report* report = find_report(*session);
  const bool is_same_series =
      report && (report->phase == Phase::kProbing ||
                 (report->endpoint == to && now < report->last_error + kRefutedErrorsPause));
  const bool was_refuted = report && is_refuted(*session, *report);
  const bool may_retry = was_refuted && now >= report->last_error + kRefutedErrorsShortPause &&
                         report->refutations < kShortPausesMax;
  if (!is_same_series || may_retry) {
    // The probes that a dead peer has left unanswered must not count as the path's loss.
    const int rounds = report && !was_refuted
                           ? report->rounds
                           : confirmation_rounds(paths_.info(now, *session).loss.value_or(0));
    const int refutations = is_same_series ? report->refutations + 1 : 0;
    forget(session->handle);
    by_endpoint_[to] = session->handle;
    report = &reports_[session->handle];
    *report = {.endpoint = to,
               .epoch = session->hello.peer_epoch(),
               .first_error = now,
               .last_error = now,
               .rounds = rounds,
               .refutations = refutations};
  }
  report->last_error = now;
  if (report->phase != Phase::kReported || !session->has_pending_data()) return;
  // Searching the records for a caller is too costly to repeat for each error of a flood.
  if (now < report->last_round + kConfirmationIntervalMin) return;
  report->last_round = now;
  if (is_refuted(*session, *report) || !messaging_.has_callers(*session)) return;
  report->phase = Phase::kProbing;
  report->unanswered_rounds = 0;
  timers_.set(session->handle, now);
}

// An error says nothing about a later incarnation.
CrashDetector::Report* CrashDetector::find_report(const Session& session) {
  const auto it = reports_.find(session.handle);
  if (it == reports_.end()) return nullptr;
  if (it->second.epoch == session.hello.peer_epoch()) return &it->second;
  forget(session.handle);
  return nullptr;
}

bool CrashDetector::is_refuted(const Session& session, const Report& report) {
  return session.last_activity() > report.first_error + kLastPacketsDelayMax;
}

// By the time that a new caller arrives, the traffic may have moved to a relay, from which no
// errors come. A probe on the reported path then has to provoke one.
void CrashDetector::review(Instant now, const Session& session) {
  if (reports_.empty() || !session.has_pending_data()) return;
  const Report* report = find_report(session);
  if (report && report->phase == Phase::kReported && !timers_.deadline(session.handle))
    timers_.set(session.handle, now);
}

void CrashDetector::forget(wireguard::PeerHandle handle) {
  const auto report = reports_.extract(handle);
  if (report.empty()) return;
  const auto it = by_endpoint_.find(report.mapped().endpoint);
  if (it != by_endpoint_.end() && it->second == handle) by_endpoint_.erase(it);
  timers_.stop(handle);
}

void CrashDetector::handle_timeout(Instant now) {
  while (const auto handle = timers_.take_expired(now)) {
    Session* session = find(*handle);
    if (Report* report = session ? find_report(*session) : nullptr) advance(now, *session, *report);
  }
}

// Counts rounds instead of time, so that a pause of this node is not taken for the peer's silence.
void CrashDetector::advance(Instant now, Session& session, Report& report) {
  if (is_refuted(session, report)) return void(report.phase = Phase::kRefuted);
  const wireguard::KeyPair* keys = device_.current_key_pair(session.handle);
  if (!session.is_ready() || !keys || !keys->can_send(now)) return forget(session.handle);
  const wireguard::Route direct{kSocket, report.endpoint};
  if (report.phase == Phase::kReported) {
    if (!session.has_pending_data()) return;
    if (messaging_.has_callers(session)) (void)probe(now, session, direct);
    return timers_.set(session.handle, now + kErrorRecheckInterval);
  }
  if (session.last_activity() >= report.last_round) report.unanswered_rounds = 0;
  if (report.unanswered_rounds >= report.rounds) {
    report.phase = Phase::kReported;
    return messaging_.handle_peer_gone(now, session);
  }
  std::vector<path::Relay> relays = paths_.relays_of(session);
  relays.resize(std::min(relays.size(), kConfirmationRelaysMax));
  (void)probe(now, session, direct);
  bool is_complete = relays.empty();
  for (const path::Relay& relay : relays)
    is_complete |= probe(now, session, {relay.path, relay.endpoint});
  if (is_complete) ++report.unanswered_rounds;
  report.last_round = now;
  timers_.set(session.handle, now + round_interval(session, relays));
}

// A PROBE is answered on the path on which it arrives. A PONG would take the peer's own route,
// which may be the broken one.
bool CrashDetector::probe(Instant now, Session& session, const wireguard::Route& route) {
  if (!relay_shaper_.may_probe(now, session, route)) return false;
  const path::Probe body{.transaction = session.hello.own_epoch(),
                         .sequence = ++last_sequence_,
                         .padding = path::ProbeResponse::kBytes - path::Probe::kFixedBytes};
  std::array<std::byte, 64> frame{};
  packets_.seal_and_send(now, session, route, {},
                         ConstBytes(frame).first(wire::write_frame(body, frame)));
  return true;
}

// The rounds last for at least three RTTs of the slowest path. A relay is at most as far from the
// peer as it is from us plus the direct distance.
Nanoseconds CrashDetector::round_interval(const Session& session,
                                          std::span<const path::Relay> relays) const {
  Nanoseconds direct = paths_.rtt(session).value_or(0ns);
  if (session.link()) direct = std::max(direct, session.link()->path().smoothed_rtt());
  Nanoseconds to_relay = 0ns;
  for (const path::Relay& relay : relays) {
    if (const Session* via = find(relay_hub(relay.path)))
      to_relay = std::max(to_relay, paths_.rtt(*via).value_or(0ns));
  }
  return std::max(kConfirmationIntervalMin, 3 * (direct + 2 * to_relay) / kConfirmationRoundsMin);
}

}  // namespace ginnel::node
