#include "proto/acl/filter.h"

#include <bit>

#include "base/assert.h"
#include "base/internet.h"

namespace ginnel::acl {
namespace {

template <class Visit>
void for_each_rule(const Policy& policy, const Visit& visit) {
  for (std::size_t i = 0; i < policy.network.size(); ++i) visit(policy.network[i], i);
  for (std::size_t i = 0; i < policy.local.size(); ++i) visit(policy.local[i], kRulesMax + i);
}

void set_bit(std::span<std::uint64_t> mask, std::size_t bit) {
  mask[bit / 64] |= std::uint64_t{1} << bit % 64;
}

// An absent `port` matches any port.
bool covers_port(const Rule& rule, std::uint8_t protocol, std::optional<std::uint16_t> port) {
  return std::ranges::any_of(rule.what, [&](const Service& service) {
    if (service.kind != Service::Kind::kIp) return service.kind == Service::Kind::kAny;
    const bool has_port = !port || (service.first_port <= *port && *port <= service.last_port);
    return service.protocol == protocol && has_port;
  });
}

}  // namespace

bool HostRanges::is_protected(const Address& address) const {
  if (address.is_multicast_or_broadcast() || address.is_unspecified()) return true;
  const auto matches = [&](const Prefix& range) {
    return range.length > (range.address.is_v4() ? 96 : 0) && range.contains(address);
  };
  const bool is_local = address.is_link_local() || std::ranges::any_of(local, matches);
  if (!is_local || std::ranges::any_of(advertised, matches)) return false;
  const Prefix own = Prefix::host(address);
  return !(is_internet(address) && any_covers(advertised, own) &&
           std::ranges::count(local, own) > 0);
}

bool HostRanges::is_internet(const Address& address) const {
  return is_public(address) && !any_covers(subnets, Prefix::host(address));
}

void Filter::RuleMasks::merge(const RuleMasks& other) {
  for (std::size_t i = 0; i < from.size(); ++i) {
    from[i] |= other.from[i];
    to[i] |= other.to[i];
  }
}

Filter::Filter(Policy policy, std::vector<Principal> principals, std::shared_ptr<FlowTables> flows,
               HostRanges host)
    : policy_(std::move(policy)), flows_(std::move(flows)), host_(std::move(host)) {
  GINNEL_ASSERT(policy_.network.size() <= kRulesMax && policy_.local.size() <= kRulesMax);
  for (std::size_t i = 0; i < principals.size(); ++i) add(std::move(principals[i]), i == 0);
  wildcard_ = compute_masks(Principal{});
  for_each_rule(policy_, [&](const Rule& rule, std::size_t bit) {
    add_ranges(rule.from, bit, &RuleMasks::from);
    add_ranges(rule.to, bit, &RuleMasks::to);
    if (rule.is_to_same_owner()) set_bit(to_same_owner_, bit);
  });
  exit_ = internet_ = compute_masks({.is_internet = true});
  for (const Range& range : ranges_) {
    if (is_exit(range.prefix)) exit_.merge(range.masks);
  }
}

void Filter::add(Principal principal, bool is_self) {
  const auto named = std::make_shared<Named>();
  named->masks = compute_masks(principal);
  named->principal = std::move(principal);
  named->masks.principal = &named->principal;
  named->masks.is_self = is_self;
  if (!named->principal.id.is_nil()) nodes_.set(named->principal.id, named);
  for (const Address& address : named->principal.addresses) {
    if (named_.find(address)) {
      has_collision_ = true;
      continue;
    }
    named->masks.is_exit_node |= std::ranges::count(host_.exit_nodes, address) > 0;
    named_.set(address, named);
  }
}

bool Filter::set_node(const Id& id, std::optional<Principal> principal) {
  if (const Principal* before = find_node(id)) {
    for (const Address& address : before->addresses) named_.erase(address);
    nodes_.erase(id);
  }
  if (principal) add(*std::move(principal), false);
  return !has_collision_;
}

const Principal* Filter::find_node(const Id& id) const {
  const NamedPtr* found = nodes_.find(id);
  return found ? &(*found)->principal : nullptr;
}

Filter::RuleMasks Filter::compute_masks(const Principal& principal) const {
  RuleMasks out;
  for_each_rule(policy_, [&](const Rule& rule, std::size_t bit) {
    if (any_matches(rule.from, principal)) set_bit(out.from, bit);
    if (any_matches(rule.to, principal)) set_bit(out.to, bit);
  });
  return out;
}

void Filter::add_ranges(const std::vector<PrincipalSelector>& selectors, std::size_t bit,
                        Mask RuleMasks::* list) {
  for (const PrincipalSelector& selector : selectors) {
    if (selector.kind != PrincipalSelector::Kind::kRange) continue;
    auto range = std::ranges::find(ranges_, selector.range, &Range::prefix);
    if (range == ranges_.end()) range = ranges_.insert(range, {selector.range, {}});
    set_bit(range->masks.*list, bit);
  }
}

Filter::RuleMasks Filter::masks_at(const Address& address) const {
  if (const NamedPtr* found = named_.find(address)) return (*found)->masks;
  RuleMasks out = host_.is_internet(address) ? internet_ : wildcard_;
  for (const auto& [prefix, masks] : ranges_) {
    if (prefix.address.is_v4() == address.is_v4() && prefix.contains(address)) out.merge(masks);
  }
  return out;
}

Principal Filter::principal_at(const Address& address) const {
  const NamedPtr* found = named_.find(address);
  return found ? (*found)->principal : host_.principal_at(address);
}

// WireGuard clients and the users of an exit node have no other way to resolve names.
bool Filter::allows_dns(const RuleMasks& from, const RuleMasks& to, std::uint16_t port) const {
  if (port == kOverlayDnsPort && to.is_exit_node)
    return allows(from, exit_, kTcp, {}) || allows(from, exit_, kUdp, {});
  return port == kDnsPort && to.is_self && from.principal && from.principal->uses_our_dns;
}

bool Filter::allows(const RuleMasks& from, const RuleMasks& to, std::uint8_t protocol,
                    std::optional<std::uint16_t> port) const {
  if (port && allows_dns(from, to, *port)) return true;
  const bool has_same_owner =
      from.principal && to.principal && from.principal->has_same_owner_as(*to.principal);
  const auto set_allows = [&](const Rules& rules, std::size_t first_bit) {
    for (std::size_t base = 0; base < rules.size(); base += 64) {
      const std::size_t word = (first_bit + base) / 64;
      const std::uint64_t to_rules = to.to[word] | (has_same_owner ? to_same_owner_[word] : 0);
      for (std::uint64_t matching = from.from[word] & to_rules; matching != 0;
           matching &= matching - 1) {
        const Rule& rule = rules[base + static_cast<std::size_t>(std::countr_zero(matching))];
        if (covers_port(rule, protocol, port)) return true;
      }
    }
    return rules.empty();
  };
  return set_allows(policy_.network, 0) && set_allows(policy_.local, kRulesMax);
}

bool Filter::allows_flow(const Address& source, const Endpoint& destination,
                         std::uint8_t protocol) const {
  return allows(masks_at(source), masks_at(destination.address), protocol, destination.port);
}

bool Filter::allows_packet(Instant now, Direction direction, const Packet& packet) const {
  const Flow& flow = packet.flow;
  const RuleMasks from = masks_at(flow.source);
  const RuleMasks to = masks_at(flow.destination);
  const bool is_unknown_destination = direction == Direction::kIn && !to.principal;
  if (is_unknown_destination && host_.is_protected(flow.destination)) return false;
  // Non-initial fragments have no ports, so match them against any port. This is safe, because they
  // are useless if the first fragment was denied.
  if (packet.kind == Packet::Kind::kNonInitialFragment) {
    return allows(from, to, flow.protocol, {}) || allows(to, from, flow.protocol, {});
  }
  const bool forward = allows(from, to, flow.protocol, flow.destination_port);
  if (packet.kind == Packet::Kind::kNew) return forward;
  const bool reverse = allows(to, from, flow.protocol, flow.source_port);
  if (packet.kind == Packet::Kind::kEstablished) return forward || reverse;
  if (forward && !reverse)
    (direction == Direction::kOut ? flows_->out : flows_->in).insert(now, flow);
  if (forward || !reverse) return forward;
  // On a forwarding node, both the request and the reply are inbound.
  return flows_->out.refresh(now, flow.reversed()) || flows_->in.refresh(now, flow.reversed());
}

// Allows an ICMP error if the quoted packet would be allowed. Path MTU discovery depends on this.
Verdict Filter::evaluate_icmp_error(const Packet& error) const {
  auto quoted = Packet::parse_quoted(error.quoted);
  if (!quoted || quoted->flow.source != error.flow.destination) return {};
  if (quoted->kind == Packet::Kind::kIcmpError) return {};
  // A quoted datagram must not create or refresh a flow.
  if (quoted->kind == Packet::Kind::kDatagram) quoted->kind = Packet::Kind::kEstablished;
  return {.allowed = allows_packet({}, Direction::kOut, *quoted),
          .icmp_error_target = quoted->flow.destination};
}

Verdict Filter::evaluate(Instant now, Direction direction, ConstBytes bytes) const {
  const auto packet = Packet::parse(bytes);
  if (!packet) return {};
  if (packet->kind == Packet::Kind::kIcmpError) return evaluate_icmp_error(*packet);
  if (allows_packet(now, direction, *packet)) return {.allowed = true};
  if (packet->kind == Packet::Kind::kNonInitialFragment) return {};
  return {.denied_flow = packet->flow};
}

}  // namespace ginnel::acl
