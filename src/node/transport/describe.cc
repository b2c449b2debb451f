// What `status`, `why` and the log say about UDP and TCP.
#include "node/transport/transports.h"

namespace ginnel::node {
namespace {

// A shorter time on TCP is no news: it may have won the race with UDP by chance.
constexpr Nanoseconds kWorthSaying = 5s;

path::Reason reason_of_mode(transport::Mode mode) {
  return mode == transport::Mode::kTcpIsFaster ? path::Reason::kUdpSlow : path::Reason::kUdpBlocked;
}

void set_outcome(Attempt& attempt, path::AttemptResult result, path::Reason reason) {
  attempt.result = path::attempt_result_name(result);
  attempt.reason = path::reason_code(reason);
  attempt.fix = path::reason_fix(reason);
}

}  // namespace

// Why two peers have no way by UDP, their path agent knows better.
std::optional<path::Reason> Transports::reason_for_tcp(const Session& session) const {
  const Session& leg = sessions_.first_leg(session);
  const Link* const link = find_link(leg);
  if (!link || link->mode == Mode::kUdp) return std::nullopt;
  if (link->mode == Mode::kTcpForLackOfUdp && Paths::moves_route(leg)) return std::nullopt;
  return reason_of_mode(link->mode);
}

path::Reason Transports::reason_against_tcp(const Session& session) const {
  if (!can_check(session)) return path::Reason::kTcpOff;
  if (Paths::moves_route(session) && !config_.punch) return path::Reason::kPunchDisabled;
  const Link* const link = find_link(session);
  const bool has_lost = link && link->choice && link->choice->contest().has_lost();
  // The connection of that test is closed after a while.
  if (link && link->failure && !(has_lost && link->failure == path::Reason::kTcpClosed))
    return *link->failure;
  if (has_lost) return path::Reason::kTcpNoBetter;
  if (!is_relay_path(session.route->path)) return path::Reason::kTcpNotNeeded;
  return link ? path::Reason::kProbing : path::Reason::kIdle;
}

// The path agent measures the relay meanwhile, and a follower measures nothing.
void Transports::explain(const Session& session, PathInfo& path) const {
  if (path.kind == PathKind::kNone) return;
  if (const auto why = reason_for_tcp(session)) path.reason = path::reason_code(*why);
  const Link* const link = find_link(session);
  if (!link || !session.goes_by(kTcp) || !Paths::moves_route(session)) return;
  path.rtt = link->choice ? std::optional(link->choice->tcp_round_trip()) : std::nullopt;
  path.loss.reset();
}

void Transports::explain(Instant now, const Session& session,
                         std::vector<Attempt>& attempts) const {
  using Result = path::AttemptResult;
  if (!config_.tcp || session.stock || !session.has_key_pair || !session.route) return;
  const Link* const link = find_link(session);
  Attempt tcp{.kind = std::string(path_kind_name(PathKind::kDirectTcp)), .at = date_of(wall(now))};
  if (link && link->tcp) tcp.remote = link->tcp->text();
  if (link && !link->tcp && !link->dialled.empty()) tcp.remote = link->dialled.front().text();
  if (!link || session.route->path != kTcp) {
    const path::Reason reason = reason_against_tcp(session);
    const bool has_failed = link && link->failure == reason;
    set_outcome(tcp, has_failed ? Result::kNoAnswer : Result::kWaiting, reason);
    if (!is_relay_path(session.route->path)) tcp.fix.clear();
    return attempts.push_back(std::move(tcp));
  }
  const bool is_slow = link->mode == Mode::kTcpIsFaster;
  for (Attempt& udp : attempts) {
    if (udp.result != path::attempt_result_name(Result::kSelected)) continue;
    set_outcome(udp, Result::kProven, is_slow ? path::Reason::kUdpSlow : path::Reason::kOk);
    if (Paths::moves_route(session)) continue;
    udp.kind = path_kind_name(PathKind::kDirect);
    udp.remote = link->udp && link->udp->path == kSocket ? link->udp->endpoint.text() : "";
    if (!is_slow) set_outcome(udp, Result::kNoAnswer, path::Reason::kUdpBlocked);
  }
  set_outcome(tcp, Result::kSelected, path::Reason::kOk);
  attempts.push_back(std::move(tcp));
}

void Transports::explain(HubStatus& hub) const {
  if (!hub.trouble || hub.trouble->code != Errc::kHubUnreachable) return;
  for (const auto& [handle, session] : sessions_.hubs()) {
    const Link* const link = find_link(*session);
    const bool is_it = session->route && session->route->endpoint.text() == hub.endpoint;
    if (is_it && link && link->failure) transport::add_cause(*link->failure, *hub.trouble);
  }
}

void Transports::say_mode(Instant now, const Session& hub, Link& link) {
  const Peer* const known = hub.is_to_online_hub() ? directory_.find(*hub.id) : nullptr;
  if (!known || link.said == link.mode || now - link.since < kWorthSaying) return;
  link.said = link.mode;
  const std::string why(path::reason_text(reason_of_mode(link.mode)));
  out_.notice(Notice::Level::kInfo, "",
              known->record.name + " is reached over " +
                  (link.mode == Mode::kUdp ? "UDP again" : "TCP: " + why));
}

}  // namespace ginnel::node
