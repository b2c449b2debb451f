#include "node/paths/endpoints/local_endpoints.h"

#include <algorithm>

#include "proto/wire/signing.h"

namespace ginnel::node {

bool LocalEndpoints::set_interfaces(std::vector<Prefix> subnets, std::vector<Address> addresses,
                                    std::uint16_t port) {
  if (subnets == subnets_ && addresses == addresses_ && port == port_) return false;
  subnets_ = std::move(subnets);
  addresses_ = std::move(addresses);
  port_ = port;
  nat_.set_local(addresses_, port_);
  return true;
}

bool LocalEndpoints::set_tunnels(path::TunnelRanges tunnels) {
  if (tunnels == tunnels_) return false;
  tunnels_ = std::move(tunnels);
  return true;
}

bool LocalEndpoints::is_beyond_uplink(const Address& to) const {
  return !to.is_loopback() && !to.is_link_local() && !to.is_multicast_or_broadcast() &&
         !is_local(to) && !tunnels_.contains(to) && !tunnels_.has_specific_route(to);
}

Address LocalEndpoints::uplink_source(const Address& to) const {
  if (selected_uplink_ == 0 || !is_beyond_uplink(to)) return {};
  return uplinks_[selected_uplink_].source_for(to).value_or(Address{});
}

bool LocalEndpoints::is_standby(const Address& local) const {
  for (std::size_t i = 0; i < uplinks_.size(); ++i) {
    if (std::ranges::count(uplinks_[i].addresses, local) > 0) return i != selected_uplink_;
  }
  return false;
}

bool LocalEndpoints::set_observed(const Session& hub, const Endpoint& observed) {
  if (observed.port == 0 || observed_[hub.handle] == observed) return false;
  observed_[hub.handle] = observed;
  return true;
}

Endpoint LocalEndpoints::observed_by(const Session& hub) const {
  const auto found = observed_.find(hub.handle);
  return found == observed_.end() ? Endpoint{} : found->second;
}

// A private source is probably behind the hub's own router, and most routers preserve ports.
Endpoint LocalEndpoints::predict_public(const Endpoint& source) const {
  if (!source.address.is_v4() || !source.address.is_private()) return source;
  const std::vector<Endpoint> own = config_.hub->endpoints();
  const auto router = std::ranges::find_if(own, stun::is_public_v4, &Endpoint::address);
  if (router == own.end()) return source;
  // The router cannot preserve the hub's own port. The node still needs to learn the address.
  if (router->port == source.port) return {router->address, UINT16_MAX};
  return {router->address, source.port};
}

bool LocalEndpoints::has_outside_hub() const {
  return std::ranges::any_of(nat_.mapped(), stun::is_public_v4, &Endpoint::address);
}

bool LocalEndpoints::needs_observers() const {
  if (has_outside_hub()) return nat_.nat().mapping == stun::Mapping::kUnknown;
  // Without a predicted endpoint, the whole network is private.
  return std::ranges::any_of(
      observed_, [](const auto& entry) { return stun::is_public_v4(entry.second.address); });
}

// Any two equal observations show an endpoint-independent mapping, whatever a third one claims.
stun::NatClass LocalEndpoints::nat_class() const {
  if (!needs_observers()) return nat_.nat();
  for (const Endpoint& endpoint : peer_observed_) {
    const auto agrees = [&](const auto& hub) { return hub.second == endpoint; };
    if (std::ranges::count(peer_observed_, endpoint) > 1 || std::ranges::any_of(observed_, agrees))
      return {stun::Mapping::kEim};
  }
  const std::size_t observations = peer_observed_.size() + (has_outside_hub() ? 1 : 0);
  return {observations > 1 ? stun::Mapping::kApdm : stun::Mapping::kUnknown};
}

std::vector<Prefix> LocalEndpoints::overlay() const {
  return {config_.overlay_v4, Prefix::make(wire::overlay_ipv6(own_.network, self_.id), 48)};
}

// Same rule as path::CandidateFilter.
bool LocalEndpoints::is_in_overlay(const Address& address) const {
  const auto contains_address = [&](const Prefix& range) { return range.contains(address); };
  const bool in_overlay = std::ranges::any_of(overlay(), contains_address);
  return tunnels_.contains(address) || (in_overlay && !is_local(address));
}

bool LocalEndpoints::is_local(const Address& address) const {
  return std::ranges::any_of(subnets_, [&](const Prefix& p) { return p.contains(address); });
}

// A hub on loopback implies that all its peers are on this host.
bool LocalEndpoints::is_on_loopback() const {
  if (config_.hub && config_.hub->public_endpoint) {
    if (config_.hub->public_endpoint->address.is_loopback()) return true;
  }
  for (const auto& [handle, session] : sessions_.hubs()) {
    if (session->route && session->route->endpoint.address.is_loopback()) return true;
  }
  return false;
}

std::vector<Prefix> LocalEndpoints::local_subnets() const {
  std::vector<Prefix> out = subnets_;
  if (!is_on_loopback()) return out;
  out.push_back(Prefix::make(Address::v4(127, 0, 0, 0), 96 + 8));
  out.push_back(Prefix::host(*Address::parse("::1")));
  return out;
}

// A missing response may just mean that the hubs are down, so UDP counts as blocked only if there
// is also no session over UDP.
bool LocalEndpoints::is_udp_blocked() const {
  if (!nat_.udp_blocked()) return false;
  return std::ranges::none_of(sessions_.all(), [](const auto& entry) {
    return entry.second->has_key_pair && entry.second->uses_path(kSocket);
  });
}

std::vector<path::Candidate> LocalEndpoints::candidates() const {
  using Kind = path::CandidateKind;
  std::vector<path::Candidate> out;
  const auto add = [&](Kind kind, const Endpoint& endpoint) {
    const bool known = std::ranges::any_of(
        out, [&](const path::Candidate& candidate) { return candidate.endpoint == endpoint; });
    const bool is_configured = kind == Kind::kPublic;  // never filtered
    if (known || endpoint.port == 0) return;
    if (is_configured || !is_in_overlay(endpoint.address)) out.push_back({kind, endpoint});
  };
  if (config_.hub && config_.hub->public_endpoint) {
    const std::vector<Endpoint> advertised = config_.hub->endpoints();
    for (const Endpoint& endpoint : advertised) add(Kind::kPublic, endpoint);
    add(Kind::kPublic, Endpoint::parse(config_.hub->tcp_front).value_or(Endpoint()));
    for (const Endpoint& endpoint : advertised) {
      for (const std::uint16_t port : config_.hub->tcp_ports)
        add(Kind::kPublic, {endpoint.address, port});
    }
  }
  if (forwarded_) add(forwarded_->kind, forwarded_->endpoint);
  for (const auto& [hub, endpoint] : observed_) add(Kind::kServerReflexive, endpoint);
  for (const Endpoint& endpoint : nat_.mapped()) add(Kind::kServerReflexive, endpoint);
  for (const Address& address : addresses_) add(Kind::kHost, {address, port_});
  return out;
}

std::vector<path::Candidate> LocalEndpoints::punch_candidates() const {
  std::vector<path::Candidate> out = candidates();
  for (const Endpoint& endpoint : peer_observed_) {
    if (std::ranges::count(out, endpoint, &path::Candidate::endpoint) == 0)
      out.push_back({path::CandidateKind::kPeerReflexive, endpoint});
  }
  return out;
}

const ByteVector& LocalEndpoints::network_info() {
  wire::NetworkInfo info;
  for (const path::Candidate& candidate : candidates()) {
    const bool has_space = info.candidates.size() < wire::kCandidatesMax;
    if (candidate.kind == path::CandidateKind::kHost || !has_space) continue;
    info.candidates.push_back(candidate);
  }
  if (info_.empty() || signed_candidates_ != info.candidates) {
    info.epoch = epoch_;
    info.is_relay = config_.is_peer_relay();
    info.sequence = ++info_sequence_;
    wire::sign_network_info(info, own_.identity, own_.network);
    info_ = wire::to_bytes(info);
    signed_candidates_ = std::move(info.candidates);
  }
  return info_;
}

std::optional<Endpoint> LocalEndpoints::wg_client_endpoint() const {
  if (config_.hub && config_.hub->public_endpoint) return config_.hub->public_endpoint;
  if (forwarded_) {
    const bool is_configured = forwarded_->kind == path::CandidateKind::kPublic;
    if (is_configured || !forwarded_->endpoint.address.is_private()) return forwarded_->endpoint;
  }
  for (const auto& [kind, endpoint] : candidates()) {  // look for one observed without NAT
    if (kind == path::CandidateKind::kServerReflexive && has_address(endpoint.address))
      return Endpoint{endpoint.address, port_};  // a hub may see a temporary port
  }
  if (addresses_.empty()) return std::nullopt;
  return Endpoint{addresses_.front(), port_};
}

}  // namespace ginnel::node
