#include "setup/redeem.h"

#include <ginnel/remedy.h>

#include <algorithm>

#include "base/drain.h"
#include "base/hub_errors.h"
#include "base/join_text.h"
#include "base/problem_ids.h"
#include "base/rfc3339.h"
#include "config/values.h"
#include "io/clock.h"
#include "io/entropy.h"
#include "io/event_loop.h"
#include "io/underlay.h"
#include "node/core/identity/joiner.h"
#include "runtime/engine/socket_sink.h"
#include "runtime/engine/uplinks.h"
#include "runtime/tcp_transport/tcp_transport.h"

namespace ginnel::setup {
namespace {

using wire::RejectCode;

// Reports clock skew without blaming either side, since we cannot tell which clock is wrong.
Error clock_error(Nanoseconds hub_ahead) {
  Error out = make_clock_error({.local_time = io::wall(), .hub_ahead = hub_ahead});
  out.text = "join: " + out.text;
  return out;
}

Error rejection_error(const node::Rejection& rejection) {
  if (rejection.hub_clock_offset) return clock_error(*rejection.hub_clock_offset);
  switch (rejection.code) {
    case RejectCode::kTokenInvalid:
      return {Errc::kTokenInvalid, "join: the hub does not recognize this token",
              Remedy::kGetToken};
    case RejectCode::kTokenUsed:
      return {Errc::kTokenUsed, "join: the token has no uses left", Remedy::kGetToken};
    case RejectCode::kTokenExpired:
      return {Errc::kTokenExpired, "join: the token has expired", Remedy::kGetToken};
    case RejectCode::kTokenCancelled:
      return {Errc::kTokenRevoked, "join: the token was revoked", Remedy::kGetToken};
    case RejectCode::kNameTaken:
      return {Errc::kNameTaken, "join: " + rejection.text, Remedy::kChooseNodeName};
    case RejectCode::kRevoked:
      return {Errc::kRevoked, "join: " + rejection.text, Remedy::kJoinWithNewIdentity};
    case RejectCode::kUnconfirmed:
      return {Errc::kDenied, "join: " + rejection.text, hints::kAskToReadmit};
    case RejectCode::kVersion:
      return {Errc::kVersion, "join: " + rejection.text,
              "upgrade the older side, then retry with the same token"};
    case RejectCode::kBusy: return {Errc::kTimeout, "join: " + rejection.text, Remedy::kRetryJoin};
    case RejectCode::kWrongNetwork:
      return {Errc::kWrongNetwork, "join: " + rejection.text, Remedy::kGetToken};
    case RejectCode::kCertificateExpired:
      return {Errc::kDenied, "join: the hub's certificate is expired or not yet valid",
              hints::kDiagnoseHub};
    case RejectCode::kInternal:
      return {Errc::kDenied, "join: " + rejection.text, hints::kRepairHubAndRetry};
    default: return {Errc::kDenied, "join: " + rejection.text, Remedy::kGetToken};
  }
}

struct ResolvedHubs {
  std::vector<std::vector<Endpoint>> endpoints;  // per hub in the token
  std::vector<node::Joiner::Via> via;
  std::vector<std::string> names;  // for messages

  std::string text() const { return join_text(names, ", "); }
};

std::string host_and_port(const config::HubAddress& hub) {
  return config::format_hub_address({.host = hub.host, .port = hub.port});
}

ResolvedHubs resolve_hubs(const RedeemRequest& request, tcp_transport::DialPlanner& planner) {
  ResolvedHubs out;
  const path::Nat64 nat64 = runtime::discover_nat64();
  std::map<std::string, std::vector<Endpoint>> resolved;
  const auto resolve = [&](const std::string& name) {
    const auto [it, is_new] = resolved.try_emplace(name);
    if (is_new) {
      it->second = nat64.expand(planner.resolve(name));
      out.names.push_back(it->second.empty() ? name + " (name not found)" : name);
    }
    return it->second;
  };
  for (const wire::TokenHub& hub : request.token.hubs) {
    auto& endpoints = out.endpoints.emplace_back();
    for (const std::string& name : hub.endpoints)
      std::ranges::copy(resolve(name), std::back_inserter(endpoints));
  }
  for (const config::HubAddress& hub : request.via)
    out.via.push_back({hub.key, resolve(host_and_port(hub))});
  return out;
}

void feed_joiner(node::Joiner& joiner, PathId path, std::span<const io::Received> received) {
  for (const io::Received& batch : received) {
    batch.for_each_datagram(
        [&](Bytes bytes) { joiner.handle_datagram(io::now(), path, batch.from, bytes); });
  }
}

// Dials the hubs over TCP if UDP does not succeed quickly.
class TcpFallbackDialer {
 public:
  TcpFallbackDialer(io::EventLoop& loop, node::Joiner& joiner, const ResolvedHubs& hubs)
      : loop_(loop), joiner_(joiner), hubs_(hubs), alarm_(loop.add_alarm([this] { dial(); })) {}

  Result<void, Error> start(tcp_transport::DialPlanner planner, const io::EgressPolicy& egress) {
    auto created = tcp_transport::TcpTransport::make(
        loop_, std::move(planner), [this](const tcp_fallback::TcpEvent& report) {
          joiner_.set_connected(io::now(), report.to,
                                report.kind == tcp_fallback::TcpEvent::Kind::kOpen);
          failure_ = std::max(failure_, report.reason);
        });
    if (!created) return Fail(created.error());
    transport_ = *std::move(created);
    transport_->set_egress_lookup([&egress](const Address& to) { return egress.resolve(to, {}); });
    loop_.set(alarm_, io::now() + tcp_fallback::kTcpRaceDelay);
    return loop_.watch(pool()->fd(), {.read = true}, [this](io::Ready) {
      feed_joiner(joiner_, kTcp, pool()->receive(io::now()));
    });
  }
  tcp_transport::TcpConnectionPool* pool() { return transport_ ? &transport_->pool() : nullptr; }
  path::Reason failure() const { return failure_; }

 private:
  static constexpr Nanoseconds kDialInterval = 1500ms;

  void dial() {
    const auto dial_all = [this](const std::vector<Endpoint>& endpoints) {
      for (const Endpoint& endpoint : endpoints)
        transport_->execute({tcp_fallback::TcpCommand::Kind::kDialHub, endpoint});
    };
    for (const auto& endpoints : hubs_.endpoints) dial_all(endpoints);
    for (const node::Joiner::Via& hub : hubs_.via) dial_all(hub.endpoints);
    loop_.set(alarm_, io::now() + kDialInterval);
  }

  io::EventLoop& loop_;
  node::Joiner& joiner_;
  const ResolvedHubs& hubs_;
  io::Alarm alarm_;
  std::unique_ptr<tcp_transport::TcpTransport> transport_;
  path::Reason failure_ = path::Reason::kOk;
};

// Delay before printing a "still waiting" message.
constexpr Nanoseconds kProgressDelay = 2s;

std::string waiting_message(const node::Joiner& joiner, const std::string& hubs,
                            Nanoseconds timeout) {
  const std::string reason =
      joiner.last_rejection() ? joiner.last_rejection()->text : "no response from " + hubs + " yet";
  return reason + "; waiting up to " + config::format_duration(timeout);
}

bool is_literal_address(const std::string& endpoint) {
  return Endpoint::parse(endpoint).has_value();
}

// Preserves DNS names from the token, since the addresses may change.
RedeemResult make_redeem_result(const node::JoinResult& outcome, const wire::Token& token) {
  RedeemResult out{outcome.chain, outcome.network_name, outcome.overlay_v4, outcome.hubs};
  for (wire::HubEntry& hub : out.hubs) {
    const auto named = std::ranges::find(token.hubs, hub.session, &wire::TokenHub::session);
    if (named == token.hubs.end()) continue;
    if (!std::ranges::all_of(named->endpoints, is_literal_address))
      hub.endpoints = named->endpoints;
  }
  return out;
}

// Returns the rules that make each uplink the default, starting with the host's own choice.
std::vector<io::EgressRules> rules_by_uplink(const runtime::UplinkOptions& options) {
  const auto network = runtime::read_host_network();
  const runtime::HostUplinks uplinks =
      network ? runtime::find_uplinks(*network, options).value_or(runtime::HostUplinks{})
              : runtime::HostUplinks{};
  std::vector out{uplinks.rules};
  for (std::size_t i = 1; i < uplinks.usable.size(); ++i) {
    auto& by_source = out.emplace_back(uplinks.rules).by_source;
    for (const Address& unspecified : {Address::v4(0), Address{}}) {
      const auto source = uplinks.usable[i].source_for(unspecified);
      if (source && by_source.contains(*source)) by_source[unspecified] = by_source[*source];
    }
  }
  return out;
}

Result<RedeemResult, Error> redeem_through(const RedeemRequest& request, io::UdpSocket& socket,
                                           const io::EgressPolicy& egress, Nanoseconds timeout) {
  auto key = io::entropy();
  if (!key) return Fail(key.error());
  auto loop = io::EventLoop::make();
  if (!loop) return Fail(loop.error());

  node::LocalIdentity identity;
  identity.role = request.token.role;
  identity.identity = request.identity.clone();
  identity.session = request.session.clone();
  identity.chain = request.chain;
  identity.network = request.token.network;
  tcp_transport::DialPlanner planner = request.tcp.value_or(tcp_transport::DialPlanner());
  const ResolvedHubs resolved = resolve_hubs(request, planner);
  const Instant start = io::now();
  node::Joiner joiner({.token = request.token.clone(),
                       .endpoints = resolved.endpoints,
                       .name = request.name,
                       .via = resolved.via},
                      identity, Rng(*key), start, io::wall());
  io::ReceiveBatch batch(16, 2048);
  TcpFallbackDialer dialer(**loop, joiner, resolved);
  if (request.tcp) {
    if (auto started = dialer.start(std::move(planner), egress); !started)
      return Fail(started.error());
  }
  runtime::SocketSink sink(socket, nullptr, dialer.pool());
  auto watched = (*loop)->watch(socket.fd(), {.read = true}, [&](io::Ready) {
    feed_joiner(joiner, kSocket, socket.receive(batch));
  });
  if (!watched) return Fail(watched.error());
  const auto report_progress = [&](const std::string& text) {
    if (request.on_progress) request.on_progress(text);
  };
  report_progress("contacting the hub at " + resolved.text());
  std::optional<Instant> progress_at = start + kProgressDelay;
  const std::stop_callback wake(request.stop, [&] { (*loop)->wake(); });
  while (!joiner.outcome() && io::now() - start < timeout && !request.stop.stop_requested()) {
    const Instant now = io::now();
    if (progress_at && *progress_at <= now) {
      report_progress(waiting_message(joiner, resolved.text(), request.timeout));
      progress_at.reset();
    }
    const auto deadline = joiner.next_timeout();
    if (deadline && *deadline <= now) joiner.handle_timeout(now);
    const auto next = drain(joiner, now, sink, [](auto) {});
    sink.flush();
    const Instant timeout_at = start + timeout;
    const Instant end =
        std::min({next.value_or(timeout_at), progress_at.value_or(timeout_at), timeout_at});
    (*loop)->run_once(std::max(end - now, 0ns));
  }
  (*loop)->unwatch(socket.fd());
  if (joiner.outcome() && *joiner.outcome()) {
    return make_redeem_result(**joiner.outcome(), request.token);
  }
  if (joiner.outcome()) return Fail(rejection_error(joiner.outcome()->error()));
  if (request.stop.stop_requested())
    return Fail(Error{Errc::kCancelled, "join: the call was canceled", ""});
  if (joiner.last_rejection()) return Fail(rejection_error(*joiner.last_rejection()));
  Error unreachable{Errc::kHubUnreachable, "join: no hub responded at " + resolved.text(),
                    "check that the hub is running and reachable over UDP or TCP"};
  tcp_fallback::append_dial_failure(dialer.failure(), unreachable);
  for (const auto& [index, reason] : joiner.refusals())
    unreachable.text += "; refused " + host_and_port(request.via[index]) + ": " + reason;
  return Fail(std::move(unreachable));
}

}  // namespace

// Repeating a JOIN does not use up the token. The turns grow, so that a slow hub gets enough time.
Result<RedeemResult, Error> redeem_token(const RedeemRequest& request) {
  constexpr Nanoseconds kUplinkTurnStep = 4s;
  io::EgressPolicy egress;
  auto socket = io::UdpSocket::open({.gro = false, .egress = &egress});
  if (!socket) return Fail(socket.error());
  io::mark_as_underlay((*socket)->fd());  // passes the kill switch
  const auto uplinks = rules_by_uplink({request.uplinks, {}, io::mark_of((*socket)->fd())});
  Nanoseconds left = request.timeout;
  Nanoseconds turn = uplinks.size() > 1 ? kUplinkTurnStep : left;
  for (std::size_t i = 0;;) {
    egress.set(uplinks[i]);
    auto result = redeem_through(request, **socket, egress, std::min(turn, left));
    left -= turn;
    if (result || left <= 0ns) return result;
    if (result.error().code == Errc::kTimeout) continue;  // the hub is busy
    if (result.error().code != Errc::kHubUnreachable) return result;
    i = (i + 1) % uplinks.size();
    if (i == 0) turn += kUplinkTurnStep;
  }
}

}  // namespace ginnel::setup
