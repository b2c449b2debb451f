#include "runtime/redeem.h"

#include <algorithm>

#include "base/causes.h"
#include "base/drain.h"
#include "base/rfc3339.h"
#include "io/clock.h"
#include "io/entropy.h"
#include "io/event_loop.h"
#include "node/identity/joiner.h"
#include "runtime/carrier/carrier.h"
#include "runtime/config/values.h"
#include "runtime/outbox.h"

namespace ginnel::runtime {
namespace {

using control::RefusedCode;

// Nobody can know from here which of the two clocks is wrong.
Error clock_error(Nanoseconds hub_ahead) {
  Error out = explain_clock({.here = io::wall(), .hub_ahead = hub_ahead});
  out.text = "join: " + out.text;
  return out;
}

Error error_of(const node::Refusal& refusal) {
  if (refusal.hub_ahead) return clock_error(*refusal.hub_ahead);
  const std::string again = "ask for a new one: `ginnel invite` on a hub";
  switch (refusal.code) {
    case RefusedCode::kTokenInvalid:
      return {Errc::kTokenInvalid, "join: the hub does not know this token", again};
    case RefusedCode::kTokenUsed:
      return {Errc::kTokenUsed, "join: the token was redeemed by another node", again};
    case RefusedCode::kTokenExpired:
      return {Errc::kTokenExpired, "join: the token has expired", again};
    case RefusedCode::kTokenWithdrawn:
      return {Errc::kTokenRevoked, "join: the token was withdrawn", again};
    case RefusedCode::kNameTaken:
      return {Errc::kNameTaken, "join: " + refusal.text,
              "choose another one with --name; if that was this machine, `ginnel revoke NAME` on a "
              "hub frees it"};
    case RefusedCode::kRevoked:
      return {Errc::kRevoked, "join: " + refusal.text,
              "ginnel join --new-identity, with the same token"};
    case RefusedCode::kBusy:
      return {Errc::kTimeout, "join: " + refusal.text, "try again, or wait longer with --timeout"};
    case RefusedCode::kWrongNetwork: return {Errc::kWrongNetwork, "join: " + refusal.text, again};
    case RefusedCode::kCertificateExpired:
      return {Errc::kDenied, "join: the hub's own certificate is not valid now",
              "`ginnel doctor` on the hub says more"};
    case RefusedCode::kInternal:
      return {Errc::kDenied, "join: " + refusal.text,
              "mend that on the hub (`ginnel doctor` there says it, too), then use the same token"};
    default: return {Errc::kDenied, "join: " + refusal.text, again};
  }
}

struct Tried {
  std::vector<std::vector<Endpoint>> endpoints;  // for each hub of the token
  std::string text;                              // a text for people
};

Tried resolve_hubs(const control::Token& token, carrier::Ways& ways) {
  Tried out;
  for (const control::TokenHub& hub : token.hubs) {
    auto& endpoints = out.endpoints.emplace_back();
    for (const std::string& name : hub.endpoints) {
      const auto found = ways.resolve(name);
      endpoints.insert(endpoints.end(), found.begin(), found.end());
      if (!out.text.empty()) out.text += ", ";
      out.text += name;
      if (found.empty()) out.text += " (name not found)";
    }
  }
  return out;
}

control::Token copy_of(const control::Token& token) {
  control::Token out;
  out.role = token.role;
  out.network = token.network;
  out.secret = token.secret.clone();
  out.expiry_seconds = token.expiry_seconds;
  out.hubs = token.hubs;
  return out;
}

void give(node::Joiner& joiner, PathId path, std::span<const io::Received> received) {
  for (const io::Received& one : received) {
    one.for_each_datagram(
        [&](Bytes bytes) { joiner.handle_datagram(io::now(), path, one.from, bytes); });
  }
}

// Dials the hubs while UDP has brought no result.
class TcpRace {
 public:
  TcpRace(io::EventLoop& loop, node::Joiner& joiner, const Tried& hubs)
      : loop_(loop), joiner_(joiner), hubs_(hubs), alarm_(loop.add_alarm([this] { dial(); })) {}

  Result<void, Error> start(carrier::Ways ways) {
    auto made =
        carrier::Carrier::make(loop_, std::move(ways), [this](const transport::Report& told) {
          joiner_.set_connected(io::now(), told.to, told.kind == transport::Report::Kind::kOpen);
          failure_ = std::max(failure_, told.why);
        });
    if (!made) return Fail(made.error());
    carrier_ = *std::move(made);
    loop_.set(alarm_, io::now() + transport::kRaceAfter);
    return loop_.watch(bundles()->fd(), {.read = true},
                       [this](io::Ready) { give(joiner_, kTcp, bundles()->receive(io::now())); });
  }
  carrier::Bundles* bundles() { return carrier_ ? &carrier_->bundles() : nullptr; }
  path::Reason failure() const { return failure_; }

 private:
  static constexpr Nanoseconds kDialEvery = 1500ms;

  void dial() {
    for (const auto& endpoints : hubs_.endpoints) {
      for (const Endpoint& at : endpoints) carrier_->take({transport::Order::Kind::kDialHub, at});
    }
    loop_.set(alarm_, io::now() + kDialEvery);
  }

  io::EventLoop& loop_;
  node::Joiner& joiner_;
  const Tried& hubs_;
  io::Alarm alarm_;
  std::unique_ptr<carrier::Carrier> carrier_;
  path::Reason failure_ = path::Reason::kOk;
};

// After this time the user is told that it still waits.
constexpr Nanoseconds kSilence = 2s;

std::string still_waiting(const node::Joiner& joiner, const std::string& hubs,
                          Nanoseconds timeout) {
  const std::string why =
      joiner.last_refusal() ? joiner.last_refusal()->text : "no answer from " + hubs + " yet";
  return why + "; waiting up to " + config::duration_text(timeout);
}

bool is_literal_address(const std::string& endpoint) {
  return Endpoint::parse(endpoint).has_value();
}

// A hub that the token names by a DNS name keeps that name, since its address may change.
Redeemed redeemed_of(const node::JoinedOutcome& outcome, const control::Token& token,
                     const node::Joiner& joiner) {
  Redeemed out{outcome.chain, outcome.network_name, outcome.overlay_v4, outcome.hubs};
  if (joiner.network_key()) out.network_key = joiner.network_key()->clone();
  for (control::HubEntry& hub : out.hubs) {
    const auto named = std::ranges::find(token.hubs, hub.session, &control::TokenHub::session);
    if (named == token.hubs.end()) continue;
    if (!std::ranges::all_of(named->endpoints, is_literal_address))
      hub.endpoints = named->endpoints;
  }
  return out;
}

}  // namespace

Result<Redeemed, Error> redeem_token(const RedeemRequest& request) {
  auto key = io::entropy();
  if (!key) return Fail(key.error());
  auto socket = io::UdpSocket::open({.gro = false});
  if (!socket) return Fail(socket.error());
  auto loop = io::EventLoop::make();
  if (!loop) return Fail(loop.error());

  node::OwnIdentity identity;
  identity.role = request.token.role;
  identity.identity = request.identity.clone();
  identity.session = request.session.clone();
  identity.network = request.token.network;
  carrier::Ways ways = request.tcp.value_or(carrier::Ways());
  const Tried tried = resolve_hubs(request.token, ways);
  const Instant start = io::now();
  node::Joiner joiner({.token = copy_of(request.token),
                       .endpoints = tried.endpoints,
                       .name = request.name,
                       .own_endpoints = request.own_endpoints},
                      identity, Rng(*key), start, io::wall());
  io::ReceiveBatch batch(16, 2048);
  TcpRace race(**loop, joiner, tried);
  if (request.tcp) {
    if (auto started = race.start(std::move(ways)); !started) return Fail(started.error());
  }
  SocketOutbox outbox(**socket, nullptr, race.bundles());
  auto watched = (*loop)->watch((*socket)->fd(), {.read = true}, [&](io::Ready) {
    give(joiner, kSocket, (*socket)->receive(batch));
  });
  if (!watched) return Fail(watched.error());
  const auto say = [&](const std::string& text) {
    if (request.say) request.say(text);
  };
  say("asking the hub at " + tried.text);
  std::optional<Instant> say_more_at = start + kSilence;
  while (!joiner.outcome() && io::now() - start < request.timeout) {
    const Instant now = io::now();
    if (say_more_at && *say_more_at <= now) {
      say(still_waiting(joiner, tried.text, request.timeout));
      say_more_at.reset();
    }
    const auto deadline = joiner.next_timeout();
    if (deadline && *deadline <= now) joiner.handle_timeout(now);
    const auto next = drain(joiner, now, outbox, [](auto) {});
    outbox.flush();
    const Instant give_up = start + request.timeout;
    const Instant end = std::min({next.value_or(give_up), say_more_at.value_or(give_up), give_up});
    (*loop)->run_once(std::max<Nanoseconds>(end - now, 0ns));
  }
  (*loop)->unwatch((*socket)->fd());
  if (joiner.outcome() && *joiner.outcome()) {
    return redeemed_of(**joiner.outcome(), request.token, joiner);
  }
  if (joiner.outcome()) return Fail(error_of(joiner.outcome()->error()));
  if (joiner.last_refusal()) return Fail(error_of(*joiner.last_refusal()));
  Error silence{Errc::kHubUnreachable, "join: no hub answered at " + tried.text,
                "check that the hub is up and that UDP or TCP reaches it"};
  transport::add_cause(race.failure(), silence);
  return Fail(std::move(silence));
}

}  // namespace ginnel::runtime
