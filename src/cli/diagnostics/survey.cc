// The survey binds the address that the node would use, plus a second socket to test NAT filtering.
// It probes all hubs in parallel, then runs NAT discovery against those that responded.
#include "cli/diagnostics/survey.h"

#include <algorithm>

#include "base/drain.h"
#include "io/clock.h"
#include "io/entropy.h"
#include "io/event_loop.h"
#include "io/udp_socket.h"
#include "io/underlay.h"
#include "node/paths/endpoints/nat_discovery.h"
#include "runtime/engine/host_network.h"
#include "runtime/engine/socket_sink.h"
#include "runtime/engine/uplinks.h"

namespace ginnel::diagnostics {
namespace {

constexpr std::size_t kSlotBytes = 2048;
// Bounds the delay caused by a missed timer.
constexpr Nanoseconds kPollIntervalMax = 100ms;

ProbeSendError to_probe_error(io::SendError error) {
  switch (error) {
    case io::SendError::kTooBig: return ProbeSendError::kTooBig;
    case io::SendError::kNoRoute: return ProbeSendError::kNoRoute;
    case io::SendError::kDenied: return ProbeSendError::kBlocked;
    default: return ProbeSendError::kNone;
  }
}

class Surveyor {
 public:
  using Receive = std::function<void(PathId path, const Endpoint& from, Bytes bytes)>;

  static Result<std::unique_ptr<Surveyor>, Error> open(const Address& bind,
                                                       const io::EgressPolicy& egress) {
    auto loop = io::EventLoop::make();
    if (!loop) return Fail(loop.error());
    const io::UdpOptions options{
        .bind = {bind, 0}, .gro = false, .obey_path_mtu = true, .egress = &egress};
    auto main = io::UdpSocket::open(options);
    if (!main) return Fail(main.error());
    auto probe = io::UdpSocket::open(options);
    if (!probe) return Fail(probe.error());
    io::mark_as_underlay((*main)->fd());
    io::mark_as_underlay((*probe)->fd());
    std::unique_ptr<Surveyor> out(
        new Surveyor(*std::move(loop), *std::move(main), *std::move(probe)));
    if (auto watched = out->watch(*out->main_, kSocket); !watched) return Fail(watched.error());
    if (auto watched = out->watch(*out->probe_, node::kProbeSocket); !watched)
      return Fail(watched.error());
    return out;
  }

  std::vector<ProbeResult> probe(const std::vector<ProbeTarget>& targets, Rng rng);
  node::NatDiscovery discover(const std::vector<node::StunServer>& servers,
                              std::vector<Address> own, const SurveyOptions& options, Rng rng);

 private:
  Surveyor(std::unique_ptr<io::EventLoop> loop, std::unique_ptr<io::UdpSocket> main,
           std::unique_ptr<io::UdpSocket> probe)
      : loop_(std::move(loop)), main_(std::move(main)), probe_(std::move(probe)) {}

  Result<void, Error> watch(io::UdpSocket& socket, PathId path) {
    return loop_->watch(socket.fd(), {.read = true}, [this, &socket, path](io::Ready) {
      for (const io::Received& datagram : socket.receive(batch_))
        receive_(path, datagram.from, datagram.bytes);
    });
  }
  void send_all(HubProbe& probe);
  // Waits for a datagram or until `next`.
  void poll_once(std::optional<Instant> next) {
    const Nanoseconds wait =
        next ? std::min(kPollIntervalMax, *next - io::now()) : kPollIntervalMax;
    loop_->run_once(std::max(wait, Nanoseconds{0}));
  }

  std::unique_ptr<io::EventLoop> loop_;
  std::unique_ptr<io::UdpSocket> main_;
  std::unique_ptr<io::UdpSocket> probe_;
  io::ReceiveBatch batch_{16, kSlotBytes};
  Receive receive_;
};

void Surveyor::send_all(HubProbe& probe) {
  std::array<std::byte, kSlotBytes> slot{};
  io::SendBatch batch(1);
  while (const auto transmit = probe.poll_transmit(io::now(), slot)) {
    batch.clear();
    batch.add({.to = transmit->to, .bytes = ConstBytes(slot).first(transmit->size)});
    for (const io::SendFailure& failure : main_->send(batch).failures) {
      probe.handle_send_error(failure.to, to_probe_error(failure.reason));
    }
  }
}

std::vector<ProbeResult> Surveyor::probe(const std::vector<ProbeTarget>& targets, Rng rng) {
  HubProbe probe(targets, std::move(rng), io::now());
  receive_ = [&](PathId, const Endpoint& from, Bytes bytes) {
    probe.handle_response(io::now(), io::wall(), from, bytes);
  };
  while (!probe.is_done()) {
    send_all(probe);
    poll_once(probe.next_timeout());
    probe.handle_timeout(io::now());
  }
  return probe.results();
}

node::NatDiscovery Surveyor::discover(const std::vector<node::StunServer>& servers,
                                      std::vector<Address> own, const SurveyOptions& options,
                                      Rng rng) {
  node::NatDiscovery nat(std::move(rng));
  runtime::SocketSink sink(*main_, probe_.get());
  const Instant deadline = io::now() + kNatDiscoveryTimeout;
  nat.set_local(std::move(own), main_->local().port);
  nat.set_servers(io::now(), servers);
  receive_ = [&](PathId path, const Endpoint& from, Bytes bytes) {
    nat.handle_response(io::now(), path, from, bytes);
  };
  while (io::now() < deadline) {
    if (!options.want_nat && nat.has_tested_probe_ports()) break;
    const auto next = drain(nat, io::now(), sink, [](const auto&) {});
    sink.flush();
    // Stop once no request is outstanding and the only timer left is the periodic refresh.
    if (!next || *next - io::now() > node::NatDiscovery::kResponseTimeout) break;
    poll_once(next);
    nat.handle_timeout(io::now());
  }
  return nat;
}

std::size_t interface_mtu_toward(const std::optional<runtime::HostNetwork>& network,
                                 const Endpoint& to) {
  if (!network) return 1500;
  const auto out = runtime::uplink_toward(*network, to.address, {});
  return (out ? runtime::interface_mtu(*network, *out) : std::nullopt).value_or(1500);
}

// The probes must take the same uplink as the daemon's packets.
io::EgressRules egress_rules(const runtime::HostNetwork& network, const SurveyOptions& options) {
  auto uplinks = runtime::find_uplinks(network, {options.uplinks, options.bind, io::kUnderlayMark});
  if (!uplinks) return {};
  const auto selected =
      std::ranges::find(uplinks->usable, options.selected_uplink, &path::Uplink::name);
  if (selected == uplinks->usable.end()) return uplinks->rules;
  auto& rules = uplinks->rules.by_source;
  for (const Address& any : {Address::v4(0), Address{}}) {
    const auto source = selected->source_for(any);
    if (source && rules.contains(*source)) rules[any] = rules.at(*source);
  }
  return uplinks->rules;
}

std::vector<node::StunServer> stun_servers(const Survey& survey) {
  std::vector<node::StunServer> out;
  for (const SurveyedHub& hub : survey.hubs) {
    if (hub.result.rtt) out.push_back({hub.result.endpoint, hub.result.probe_port});
  }
  return out;
}

std::vector<ProbeTarget> probe_targets(const std::vector<KnownHub>& hubs,
                                       const std::optional<runtime::HostNetwork>& network,
                                       Survey& survey) {
  std::vector<ProbeTarget> out;
  const path::Nat64 nat64 = runtime::discover_nat64();
  for (const KnownHub& hub : hubs) {
    if (hub.endpoints.empty()) survey.unresolved.push_back(hub.texts.front());
    for (const Endpoint& endpoint : nat64.expand(hub.endpoints)) {
      if (out.size() == HubProbe::kTargetsMax) break;
      out.push_back({endpoint, interface_mtu_toward(network, endpoint)});
      survey.hubs.push_back({hub.name, {}});
    }
  }
  return out;
}

}  // namespace

bool Survey::any_response() const {
  return std::ranges::any_of(hubs,
                             [](const SurveyedHub& hub) { return hub.result.rtt.has_value(); });
}

// The median includes the local clock, with offset 0. Of two middle values, the one further from 0
// is used, so that a single hub outweighs the local clock.
std::optional<Nanoseconds> Survey::clock_offset() const {
  const auto distance = [](Nanoseconds offset) { return std::chrono::abs(offset); };
  std::vector<Nanoseconds> offsets{0ns};
  for (const SurveyedHub& hub : hubs) {
    if (hub.result.clock_offset) offsets.push_back(*hub.result.clock_offset);
  }
  if (offsets.size() == 1) return std::nullopt;
  std::ranges::sort(offsets);
  const std::size_t middle = offsets.size() / 2;
  if (offsets.size() % 2 == 1) return offsets[middle];
  return std::ranges::max(offsets[middle - 1], offsets[middle], {}, distance);
}

Survey survey_hubs(const std::vector<KnownHub>& hubs, const SurveyOptions& options) {
  Survey out;
  std::optional<runtime::HostNetwork> network;
  if (auto read = runtime::read_host_network()) network = *std::move(read);
  const auto targets = probe_targets(hubs, network, out);
  const auto key = io::entropy();
  io::EgressPolicy egress;
  if (network) egress.set(egress_rules(*network, options));
  auto surveyor = Surveyor::open(options.bind, egress);
  if (!key || !surveyor) {
    out.error = !key ? key.error() : surveyor.error();
    return out;
  }
  Rng rng(*key);
  const auto results = (*surveyor)->probe(targets, rng.fork("probe"));
  for (std::size_t i = 0; i < results.size(); ++i) out.hubs[i].result = results[i];
  out.clock = io::wall();
  const bool wants_discovery = options.want_nat || options.want_probe_ports;
  if (!wants_discovery || !out.any_response()) return out;
  std::vector<Address> own;
  if (network) own = runtime::reachable_addresses(*network, {}).addresses;
  // Add loopback, which is missing from the host's address list, so that it is not mistaken for a
  // NAT's address.
  own.push_back(Address::v4(127, 0, 0, 1));
  const node::NatDiscovery discovery =
      (*surveyor)->discover(stun_servers(out), std::move(own), options, rng.fork("nat"));
  if (options.want_nat) out.nat = discovery.nat();
  out.closed_probe_ports = discovery.closed_probe_ports();
  return out;
}

}  // namespace ginnel::diagnostics
