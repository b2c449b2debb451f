// Transport details for `status`, `why` and the log.
#include "node/paths/tcp_fallback/transport_manager.h"

namespace ginnel::node {
namespace {

// Brief periods on TCP are not logged, because TCP may have connected before UDP by chance.
constexpr Nanoseconds kModeLogDelay = 5s;

path::Reason reason_of_mode(tcp_fallback::Mode mode) {
  return mode == tcp_fallback::Mode::kTcpPreferred ? path::Reason::kUdpSlow
                                                   : path::Reason::kUdpBlocked;
}

void set_outcome(Attempt& attempt, path::AttemptResult result, path::Reason reason) {
  attempt.result = path::attempt_result_name(result);
  attempt.reason = path::reason_code(reason);
  attempt.fix = path::reason_hint(reason);
  attempt.remedy = path::reason_remedy(reason);
}

}  // namespace

// Returns nullopt for a TCP fallback between peers, because the path agent has a more specific
// reason why UDP is unavailable.
std::optional<path::Reason> TransportManager::reason_for_tcp(const Session& session) const {
  const Session& hop = sessions_.first_hop(session);
  const Link* const link = find_link(hop);
  if (!link || link->mode == Mode::kUdp) return std::nullopt;
  if (link->mode == Mode::kTcpFallback && PathManager::has_agent(hop)) return std::nullopt;
  return reason_of_mode(link->mode);
}

// The follower knows only the mode.
path::Explanation TransportManager::explanation(const Session& session) const {
  using enum path::Verdict;
  const Link* const link = find_link(session);
  if (link && link->selector) return link->selector->explanation();
  if (!link || link->mode == Mode::kUdp) return {};
  if (link->mode == Mode::kTcpPreferred) return {kBest, kMoreCapacity};
  return {kPreferredDown};
}

path::Reason TransportManager::reason_against_tcp(const Session& session) const {
  if (!can_check(session)) return path::Reason::kTcpOff;
  if (PathManager::has_agent(session) && !session.is_to_hub() && !config_.punch)
    return path::Reason::kPunchDisabled;
  const Link* const link = find_link(session);
  const bool tcp_lost_trial = link && link->selector && link->selector->has_tcp_lost_trial();
  // The connection is closed after a trial finds TCP no faster. Do not report that as a
  // failure.
  if (link && link->failure && !(tcp_lost_trial && link->failure == path::Reason::kTcpClosed))
    return *link->failure;
  if (tcp_lost_trial) return path::Reason::kTcpNoBetter;
  if (session.is_direct() || PathManager::is_avoiding_direct(session))
    return path::Reason::kTcpNotNeeded;
  return link ? path::Reason::kProbing : path::Reason::kIdle;
}

// The path agent's measurements describe the relay, not TCP. Only the leader knows the TCP RTT.
void TransportManager::describe(const Session& session, PathInfo& path) const {
  if (path.kind == PathKind::kNone) return;
  if (const auto reason = reason_for_tcp(session)) path.reason = path::reason_code(*reason);
  const Link* const link = find_link(session);
  if (!link || !session.uses_path(kTcp) || !PathManager::has_agent(session)) return;
  path.rtt = link->selector ? link->selector->tcp_rtt() : std::nullopt;
  path.loss.reset();
}

void TransportManager::describe(Instant now, const Session& session,
                                std::vector<Attempt>& attempts) const {
  using Result = path::AttemptResult;
  if (!config_.tcp || session.wg_client || !session.has_key_pair || !session.route) return;
  const Link* const link = find_link(session);
  Attempt tcp{.kind = std::string(path_kind_name(PathKind::kDirectTcp)),
              .at = to_time_point(wall(now))};
  if (link && link->tcp) tcp.remote = link->tcp->text();
  if (link && !link->tcp && !link->dialed.empty()) tcp.remote = link->dialed.front().text();
  if (!link || session.route->path != kTcp) {
    const path::Reason reason = reason_against_tcp(session);
    const bool has_failed = link && link->failure == reason;
    set_outcome(tcp, has_failed ? Result::kNoResponse : Result::kWaiting, reason);
    if (!is_relay_path(session.route->path)) tcp.fix.clear();
    return attempts.push_back(std::move(tcp));
  }
  const bool is_slow = link->mode == Mode::kTcpPreferred;
  for (Attempt& udp : attempts) {
    if (udp.result != path::attempt_result_name(Result::kSelected)) continue;
    set_outcome(udp, Result::kValidated, is_slow ? path::Reason::kUdpSlow : path::Reason::kOk);
    if (PathManager::has_agent(session)) continue;
    udp.kind = path_kind_name(PathKind::kDirect);
    udp.remote = link->udp && link->udp->path == kSocket ? link->udp->endpoint.text() : "";
    if (!is_slow) set_outcome(udp, Result::kNoResponse, path::Reason::kUdpBlocked);
  }
  set_outcome(tcp, Result::kSelected, path::Reason::kOk);
  attempts.push_back(std::move(tcp));
}

void TransportManager::describe(HubStatus& hub) const {
  if (!hub.diagnosis || hub.diagnosis->code != Errc::kHubUnreachable) return;
  for (const auto& [handle, session] : sessions_.hubs()) {
    const Link* const link = find_link(*session);
    const bool matches = session->route && session->route->endpoint.text() == hub.endpoint;
    if (matches && link && link->failure)
      tcp_fallback::append_dial_failure(*link->failure, *hub.diagnosis);
  }
}

void TransportManager::log_mode(Instant now, const Session& hub, Link& link) {
  const Peer* const known = hub.is_to_online_hub() ? directory_.find(*hub.id) : nullptr;
  if (!known || link.logged_mode == link.mode || now - link.since < kModeLogDelay) return;
  link.logged_mode = link.mode;
  const std::string reason(path::reason_text(reason_of_mode(link.mode)));
  out_.notice(Notice::Level::kInfo, {},
              known->record.name + " is connected over " +
                  (link.mode == Mode::kUdp ? "UDP again" : "TCP: " + reason));
}

}  // namespace ginnel::node
