// Hole punching between two agents behind stateful firewalls. They start on the relay and upgrade
// to a direct path.
#include "base/drain.h"
#include "base/reader.h"
#include "proto/path/agent.h"

#include <cstdio>
#include <map>
#include <set>

using namespace ginnel;
using namespace ginnel::path;

namespace {

constexpr PathId kRelay{1};
const Endpoint kHub = *Endpoint::parse("203.0.113.2:7700");

struct Site {
  Site(std::string_view name_, std::string_view endpoint_, std::uint64_t seed)
      : name(name_),
        endpoint(*Endpoint::parse(endpoint_)),
        agent(Instant{}, {}, budget, Rng::from_seed(seed)) {}
  std::string name;
  Endpoint endpoint;
  std::set<Endpoint> contacted;  // remotes that the firewall admits
  ProbeBudget budget{{}};
  PathAgent agent;
};

struct Packet {
  Site* to;
  PathId path;
  Endpoint from;
  ByteVector frame;
};
using PacketQueue = std::multimap<Instant, Packet>;

// DatagramSink for drain(), with a delay of 50 ms relayed or 25 ms direct. A real node would
// encrypt these frames.
struct Wire {
  Site& from;
  Site& to;
  Instant now;
  PacketQueue& in_flight;
  std::array<std::byte, 2000> buffer{};
  Bytes slot() { return buffer; }
  void commit(const Transmit& t) {
    const bool is_direct = t.path == kSocket;
    if (is_direct) from.contacted.insert(t.to);
    if (t.ttl != 0) return;  // a low-TTL probe only opens the local firewall
    in_flight.emplace(now + (is_direct ? 25ms : 50ms),
                      Packet{&to, t.path, is_direct ? from.endpoint : kHub,
                             to_vector(Bytes(buffer).first(t.size))});
  }
};

void deliver(Instant now, const Packet& packet) {
  Site& site = *packet.to;
  if (packet.path == kSocket && !site.contacted.contains(packet.from)) return;  // filtered
  Reader r(packet.frame);
  const auto type = static_cast<FrameType>(r.u8());
  const ConstBytes body = r.take(r.u16le());
  site.agent.handle_authenticated(now, packet.path, packet.from);
  Result<void, Drop> result;  // invalid frames are ignored
  if (type == FrameType::kCallMeMaybe) result = site.agent.handle_call_me_maybe(now, body);
  if (type == FrameType::kProbe) {
    result = site.agent.handle_probe(now, packet.path, packet.from, body, packet.frame.size());
  }
  if (type == FrameType::kProbeResponse) {
    result = site.agent.handle_probe_response(now, packet.path, packet.from, body);
  }
}

}  // namespace

int main() {
  Site a("a", "192.0.2.1:7700", 1);
  Site b("b", "198.51.100.1:7700", 2);
  PacketQueue in_flight;
  for (Site* site : {&a, &b}) {  // normally learned from hubs and STUN
    const Endpoint& other = (site == &a ? b : a).endpoint;
    site->agent.set_local_candidates({}, {{CandidateKind::kServerReflexive, site->endpoint}}, {});
    site->agent.set_remote_candidates({}, {{CandidateKind::kServerReflexive, other}});
    site->agent.set_relays({}, {{.path = kRelay, .endpoint = kHub}});
  }
  a.agent.request_direct({});

  for (std::optional<Instant> next = Instant{}; next && *next < Instant{} + 2s;) {
    const Instant now = *next;
    while (!in_flight.empty() && in_flight.begin()->first <= now) {
      deliver(now, in_flight.extract(in_flight.begin()).mapped());
    }
    next = std::nullopt;
    for (Site* site : {&a, &b}) {
      site->agent.handle_timeout(now);
      Wire wire{*site, site == &a ? b : a, now, in_flight};
      next = earlier(next, drain(site->agent, now, wire, [&](const PathAgent::Event& event) {
                       const auto* selected = std::get_if<PathSelected>(&event);
                       if (selected == nullptr) return;
                       std::printf("%4.0f ms  %s selected path: %s, %s\n",
                                   static_cast<double>(now.ns) / 1e6, site->name.c_str(),
                                   std::string(path_kind_name(selected->selected.kind)).c_str(),
                                   selected->selected.endpoint.text().c_str());
                     }));
    }
    if (!in_flight.empty()) next = earlier(next, in_flight.begin()->first);
  }
  const bool both_direct =
      a.agent.kind() == PathKind::kPunched && b.agent.kind() == PathKind::kPunched;
  return both_direct && a.agent.selected()->endpoint == b.endpoint ? 0 : 1;
}
