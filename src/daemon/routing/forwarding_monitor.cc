#include "daemon/routing/forwarding_monitor.h"

#include "base/writer.h"
#include "dataplane/checksum.h"
#include "io/clock.h"

namespace ginnel::daemon {
namespace {

// Documentation ranges (RFC 5737, RFC 3849) stand in for the internet.
constexpr Prefix kExampleIpv4{Address::v4(192, 0, 2, 0), io::kV4Offset + 24};
constexpr Prefix kExampleIpv6{Address{{0x20, 0x01, 0x0d, 0xb8}}, 32};

// Clients leave a blocked router, so no later traffic may show that its firewall has been fixed.
constexpr Nanoseconds kTrafficEvidenceLifetime = 5min;
// A failover breaks connections, so drops must recur over this many checks and this much time.
constexpr std::uint64_t kDropChecksMin = 3;
constexpr Nanoseconds kDropDurationMin = 3s;
// Drops that are further apart are unrelated.
constexpr Nanoseconds kDropGapMax = 10s;

// An empty UDP datagram, preceded by a virtio header. Firewalls often exempt ICMP.
ByteVector forwarding_probe(const Address& source, const Address& destination) {
  constexpr std::uint8_t kUdp = 17, kTtl = 64;
  constexpr std::uint16_t kUdpBytes = 8;
  const std::size_t header_bytes = source.is_v4() ? 20 : 40;
  ByteVector out(io::kVnetHeaderBytes + header_bytes + kUdpBytes);
  const Bytes packet = Bytes(out).subspan(io::kVnetHeaderBytes);
  Writer writer(packet);
  if (source.is_v4()) {
    writer.u16be(0x4500).u16be(20 + kUdpBytes).u32be(0).u8(kTtl).u8(kUdp).u16be(0);
  } else {
    writer.u32be(0x6000'0000).u16be(kUdpBytes).u8(kUdp).u8(kTtl);
  }
  writer.put(source.wire()).put(destination.wire());
  writer.u16be(kProbePort).u16be(kProbePort).u16be(kUdpBytes);
  const Bytes header = packet.first(header_bytes), udp = packet.last(kUdpBytes);
  auto sum = dataplane::pseudo_header(header.last(2 * source.wire().size()), kUdp, kUdpBytes);
  sum.add(udp);
  dataplane::store_checksum(udp, 6, sum.complement());
  if (source.is_v4()) {
    dataplane::ChecksumSum header_sum;
    header_sum.add(header);
    dataplane::store_checksum(header, 10, header_sum.complement());
  }
  return out;
}

}  // namespace

// Tries the first host address in the upper half of the range, then in ever smaller parts.
std::optional<Address> sample_address(const Prefix& range, const Ranges& excluded) {
  if (is_exit(range))
    return sample_address(range == kAllIpv4 ? kExampleIpv4 : kExampleIpv6, excluded);
  for (std::size_t bit = range.length; bit < 128; ++bit) {
    Address candidate = range.address;
    candidate.bytes[bit / 8] |= static_cast<std::uint8_t>(0x80 >> bit % 8);
    if (bit < 126) candidate.bytes.back() |= 1;
    if (!is_covered(Prefix::host(candidate), excluded)) return candidate;
  }
  return range.is_host() && !is_covered(range, excluded) ? std::optional(range.address)
                                                         : std::nullopt;
}

Error unshared_exit_error(const std::string& interface) {
  return {Errc::kUnreachable, "the exit node is not shared with the hosts on " + interface,
          "if you trust them, add " + interface + " to tun.trusted_interfaces"};
}

void ForwardingMonitor::check(const Firewall& firewall, const NetworkView& network,
                              const NftTable& table, OpenFirewall setting) {
  const std::vector<AdvertisedRoute>& routes = firewall.advertised;
  blocked_.clear();
  lan_problems_.clear();
  std::erase_if(states_, [&](const auto& entry) {
    return std::ranges::count(routes, entry.first, &AdvertisedRoute::range) == 0;
  });
  const bool accepts_routes = firewall.scope.uses_exit || !firewall.scope.subnets.empty();
  if (routes.empty() && !accepts_routes && firewall.routed_lans.empty()) return;
  const auto netlink = io::Netlink::open();
  if (!netlink) return;
  if (std::exchange(table_version_, table.version()) != table.version()) {
    counters_.clear();
    evidence_until_.clear();
  }
  std::vector<Probe> probes;
  for (const AdvertisedRoute& route : routes) {
    if (is_disconnected(network, route.range)) {
      probes.push_back(Probe::kNoRoute);
      continue;
    }
    // Probing a selective firewall would only fill its log.
    probes.push_back(states_[route.range].is_selective
                         ? Probe::kSkipped
                         : send_probe(**netlink, firewall, route.range));
  }
  previous_ = std::exchange(counters_, table.counters());
  if (table.is_damaged()) return;  // its counters prove nothing, and it is about to be repaired
  for (std::size_t i = 0; i < routes.size(); ++i) {
    if (auto error = evaluate(routes[i].range, std::to_string(i), probes[i], setting))
      blocked_.emplace(routes[i].range, *std::move(error));
  }
  check_lans(firewall);
  // A new route may be the remedy, even if it leaves the table unchanged.
  if (std::exchange(routed_lans_, firewall.routed_lans) != routed_lans_) evidence_until_.clear();
}

void ForwardingMonitor::check_lans(const Firewall& firewall) {
  if (never_passes(kLanToExitCounter)) {
    lan_problems_.push_back(
        {Errc::kDenied, "the host firewall drops packets from the LAN to the exit node",
         firewall_fix(NftHook::kForward, tun_.name(), true, OpenFirewall::kNoEffect)});
  }
  for (const auto index : firewall.host.downlinks) {
    if (never_passes(kUnsharedCounter + std::to_string(index.value())))
      lan_problems_.push_back(unshared_exit_error(firewall.host.names.at(index)));
  }
  if (has_increased_recently(kLanTlsCounter)) {
    lan_problems_.push_back({Errc::kDenied, "the exit node cannot carry DNS over TLS to the LAN",
                             "use a public DNS server, or add the LAN's to routes.local"});
  }
  if (has_increased_recently(kAsymmetricCounter)) {
    lan_problems_.push_back(
        {Errc::kUnreachable,
         "hosts in an accepted subnet connect outside the tunnel, and get no replies",
         "if this host reaches that subnet without a router, add it to routes.local"});
  }
  if (!has_increased_recently(kUnmasqueradedCounter)) return;
  for (const Address& own : firewall.host.addresses) {
    if (!is_covered(Prefix::host(own), firewall.routed_lans)) continue;
    lan_problems_.push_back(
        {Errc::kUnreachable,
         "a member cannot answer on " + own.text() + " through a router that does not masquerade",
         "use this node's overlay address, or run on the routers: ginnel route add " + own.text() +
             (own.is_v4() ? "/32" : "/128")});
  }
}

// Probes pass the firewall even if the subnet's interface has no carrier, or if its route is gone
// and the default route has taken over.
bool ForwardingMonitor::is_disconnected(const NetworkView& network, const Prefix& range) {
  bool& was_on_link = states_[range].was_on_link;
  bool has_route = false, has_carrier = false;
  for (const io::Route& route : network.routes) {
    const bool applies =
        is_exit(range) ? route.is_default() && route.target.address.is_v4() == range.address.is_v4()
                       : !route.is_default() && covers(route.target, range);
    if (!applies || !route.is_unicast() || route.index == tun_.index()) continue;
    has_route = true;
    const auto link = std::ranges::find(network.interfaces, route.index, &io::Interface::index);
    const bool is_known = link != network.interfaces.end();
    if (!is_known || link->running) has_carrier = true;
    if (is_known && !link->tunnel && !route.is_default() && route.gateway.is_unspecified())
      was_on_link = true;
  }
  return has_route ? !has_carrier : was_on_link;
}

// The kernel forwards the packet during the write.
ForwardingMonitor::Probe ForwardingMonitor::send_probe(io::Netlink& netlink,
                                                       const Firewall& firewall,
                                                       const Prefix& range) const {
  Ranges excluded = firewall.scope.overlay;
  for (const Address& own : firewall.host.addresses) excluded.insert(Prefix::host(own));
  for (const AdvertisedRoute& other : firewall.advertised) {
    if (other.range.length > range.length) excluded.insert(other.range);
  }
  std::optional<Address> source;
  for (const Prefix& overlay : firewall.scope.overlay) {
    if (overlay.address.is_v4() == range.address.is_v4())
      source = sample_address(overlay, firewall.own);
  }
  const auto destination = sample_address(range, excluded);
  if (!source || !destination) return Probe::kSkipped;
  if (netlink.egress_interface(*destination, 0).value_or(tun_.index()) == tun_.index())
    return Probe::kNoRoute;
  const ByteVector probe = forwarding_probe(*source, *destination);
  const std::array parts{ConstBytes(probe)};
  return tun_.write(parts).status == io::TunStatus::kOk ? Probe::kSent : Probe::kSkipped;
}

// A lower value means that the table was reloaded.
bool ForwardingMonitor::has_increased(const std::string& counter) {
  return counters_[counter] != 0 && counters_[counter] != previous_[counter];
}

bool ForwardingMonitor::has_increased_recently(const std::string& counter) {
  if (has_increased(counter)) evidence_until_[counter] = io::now() + kTrafficEvidenceLifetime;
  return io::now() < evidence_until_[counter];
}

// Once any of the traffic has passed, the rest fails for another reason, or by design.
bool ForwardingMonitor::never_passes(const std::string& traffic) {
  return has_increased_recently(traffic + "_before") &&
         counters_[traffic + "_before"] >= kDropChecksMin && counters_[traffic + "_after"] == 0;
}

std::optional<bool> ForwardingMonitor::passes(const std::string& traffic) {
  if (has_increased(traffic + "_after")) return true;
  return has_increased(traffic + "_before") ? std::optional(false) : std::nullopt;
}

// A selective firewall denies connections by design, so only those that it used to allow count
// against it. Established ones prove nothing: they often outlive a policy that drops all others.
std::optional<bool> ForwardingMonitor::connections_pass(const std::string& number) {
  const auto passed = passes("route" + number);
  const bool has_history = counters_["route" + number + "_after"] != 0;
  if (!passed.value_or(true) && has_history && !has_increased("repeats" + number))
    return std::nullopt;
  return passed;
}

std::optional<bool> ForwardingMonitor::DropStreak::confirm(Instant now,
                                                           std::optional<bool> passed) {
  if (!passed) return std::nullopt;
  if (*passed || (checks_ > 0 && now - last_ > kDropGapMax)) checks_ = 0;
  if (*passed) return true;
  if (checks_++ == 0) first_ = now;
  last_ = now;
  if (checks_ < kDropChecksMin || now - first_ < kDropDurationMin) return std::nullopt;
  return false;
}

std::optional<Error> ForwardingMonitor::evaluate(const Prefix& range, const std::string& number,
                                                 Probe probe, OpenFirewall setting) {
  RouteState& state = states_[range];
  // The subnet has moved behind a gateway. At the first check, replies may predate the route's
  // loss.
  if (std::exchange(state.lacked_route, probe == Probe::kNoRoute) && probe == Probe::kNoRoute &&
      has_increased("replies" + number + "_after"))
    state.was_on_link = false;
  if (probe == Probe::kNoRoute) {
    return Error{Errc::kUnreachable,
                 "this host advertises " + range.text() + " but has no route to it",
                 "connect that network, or run `ginnel route rm " + range.text() + "`"};
  }
  const Instant now = io::now(), expiry = now + kTrafficEvidenceLifetime;
  const bool v4 = range.address.is_v4();
  const bool failed_before = state.probe_failed;
  if (!state.is_selective)
    state.probe_failed = probe != Probe::kSkipped && !has_increased("probe" + number);
  if (const auto passed = state.connections.confirm(now, connections_pass(number)))
    state.is_selective = *passed && failed_before && state.probe_failed;
  if (const auto passed = state.replies.confirm(now, passes("replies" + number)))
    state.drops_replies_until = *passed ? now : expiry;
  if (const auto passed = state.dns.confirm(now, passes(v4 ? "dns4" : "dns6")))
    state.drops_dns_until = *passed || !is_exit(range) ? now : expiry;

  const auto firewall_error = [&](const std::string& traffic, NftHook hook) {
    return Error{Errc::kDenied, "the host firewall drops " + traffic,
                 firewall_fix(hook, tun_.name(), v4, setting)};
  };
  if (state.probe_failed && !state.is_selective)
    return firewall_error("packets forwarded to " + range.text(), NftHook::kForward);
  if (now < state.drops_replies_until)
    return firewall_error("replies from " + range.text(), NftHook::kForward);
  if (now < state.drops_dns_until)
    return firewall_error("DNS queries from the users of this exit node", NftHook::kInput);
  return std::nullopt;
}

}  // namespace ginnel::daemon
