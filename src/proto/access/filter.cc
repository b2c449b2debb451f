#include "proto/access/filter.h"

#include <bit>

#include "base/assert.h"

namespace ginnel::access {
namespace {

template <class Visit>
void for_each_rule(const Policy& policy, const Visit& visit) {
  for (std::size_t i = 0; i < policy.network.size(); ++i) visit(policy.network[i], i);
  for (std::size_t i = 0; i < policy.own.size(); ++i) visit(policy.own[i], kRulesMax + i);
}

void set_bit(std::span<std::uint64_t> mask, std::size_t bit) {
  mask[bit / 64] |= std::uint64_t{1} << bit % 64;
}

// Without a port, any port will do.
bool covers_port(const Rule& rule, std::uint8_t protocol, std::optional<std::uint16_t> port) {
  return std::ranges::any_of(rule.what, [&](const What& what) {
    if (what.kind != What::Kind::kIp) return what.kind == What::Kind::kAnything;
    const bool has_port = !port || (what.first_port <= *port && *port <= what.last_port);
    return what.protocol == protocol && has_port;
  });
}

}  // namespace

bool HostRanges::is_closed(const Address& address) const {
  if (address.is_multicast_or_broadcast() || address.is_unspecified()) return true;
  const auto holds = [&](const Prefix& range) {
    return range.length > (range.address.is_v4() ? 96 : 0) && range.contains(address);
  };
  const bool is_local = address.is_link_local() || std::ranges::any_of(local, holds);
  return is_local && std::ranges::none_of(advertised, holds);
}

Filter::Filter(Policy policy, std::vector<Party> parties, std::shared_ptr<Flows> flows,
               HostRanges host)
    : policy_(std::move(policy)),
      parties_(std::move(parties)),
      flows_(std::move(flows)),
      host_(std::move(host)) {
  GINNEL_ASSERT(policy_.network.size() <= kRulesMax && policy_.own.size() <= kRulesMax);
  for (std::size_t i = 0; i < parties_.size(); ++i) {
    End end = end_of(parties_[i]);
    end.party = i;
    for (const Address& address : parties_[i].addresses) named_.emplace(address, end);
  }
  anybody_ = end_of(Party{});
  for_each_rule(policy_, [&](const Rule& rule, std::size_t bit) {
    add_ranges(rule.from, bit, &End::from);
    add_ranges(rule.to, bit, &End::to);
  });
}

Filter::End Filter::end_of(const Party& party) const {
  End out;
  for_each_rule(policy_, [&](const Rule& rule, std::size_t bit) {
    if (any_matches(rule.from, party)) set_bit(out.from, bit);
    if (any_matches(rule.to, party)) set_bit(out.to, bit);
  });
  return out;
}

void Filter::add_ranges(const std::vector<Who>& words, std::size_t bit, Mask End::* list) {
  for (const Who& who : words) {
    if (who.kind != Who::Kind::kRange) continue;
    auto range = std::ranges::find(ranges_, who.range, &Range::prefix);
    if (range == ranges_.end()) range = ranges_.insert(range, {who.range, {}});
    set_bit(range->end.*list, bit);
  }
}

Filter::End Filter::end_at(const Address& address) const {
  if (const auto found = named_.find(address); found != named_.end()) return found->second;
  End out = anybody_;
  for (const auto& [prefix, end] : ranges_) {
    if (prefix.address.is_v4() != address.is_v4() || !prefix.contains(address)) continue;
    for (std::size_t i = 0; i < out.from.size(); ++i) {
      out.from[i] |= end.from[i];
      out.to[i] |= end.to[i];
    }
  }
  return out;
}

Party Filter::party_at(const Address& address) const {
  const auto found = named_.find(address);
  return found == named_.end() ? Party::host(address) : parties_[found->second.party];
}

bool Filter::allows(const End& from, const End& to, std::uint8_t protocol,
                    std::optional<std::uint16_t> port) const {
  // A stock peer learns the network's names only by DNS, so this is control traffic.
  const bool is_our_dns = port == kDnsPort && to.party == 0;
  if (is_our_dns && from.party != kNoParty && parties_[from.party].uses_our_dns) return true;
  const auto set_allows = [&](const Rules& rules, std::size_t first_bit) {
    for (std::size_t at = 0; at < rules.size(); at += 64) {
      const std::size_t word = (first_bit + at) / 64;
      for (std::uint64_t both = from.from[word] & to.to[word]; both != 0; both &= both - 1) {
        const Rule& rule = rules[at + static_cast<std::size_t>(std::countr_zero(both))];
        if (covers_port(rule, protocol, port)) return true;
      }
    }
    return rules.empty();
  };
  return set_allows(policy_.network, 0) && set_allows(policy_.own, kRulesMax);
}

bool Filter::passes(Instant now, Direction direction, const Packet& packet) const {
  const Flow& flow = packet.flow;
  const End from = end_at(flow.source);
  const End to = end_at(flow.destination);
  const bool is_for_nobody = direction == Direction::kIn && to.party == kNoParty;
  if (is_for_nobody && host_.is_closed(flow.destination)) return false;
  // The receiver drops later fragments if the first one, which has the ports, was refused.
  if (packet.kind == Packet::Kind::kLaterFragment) {
    return allows(from, to, flow.protocol, {}) || allows(to, from, flow.protocol, {});
  }
  const bool forth = allows(from, to, flow.protocol, flow.destination_port);
  if (packet.kind == Packet::Kind::kOpening) return forth;
  const bool back = allows(to, from, flow.protocol, flow.source_port);
  if (packet.kind == Packet::Kind::kFollowing) return forth || back;
  if (forth && !back) (direction == Direction::kIn ? flows_->in : flows_->out).note(now, flow);
  if (forth || !back) return forth;
  // At a node that passes packets on, both the request and the reply come in.
  return flows_->out.refresh(now, flow.reversed()) || flows_->in.refresh(now, flow.reversed());
}

// An error passes if the traffic that it is about may exist. Path MTU discovery depends on that.
Verdict Filter::judge_error(const Packet& error) const {
  auto quoted = Packet::parse_quoted(error.quoted);
  if (!quoted || quoted->flow.source != error.flow.destination) return {};
  if (quoted->kind == Packet::Kind::kError) return {};
  // A quoted datagram must neither open a flow nor keep one open.
  if (quoted->kind == Packet::Kind::kDatagram) quoted->kind = Packet::Kind::kFollowing;
  return {.passes = passes({}, Direction::kOut, *quoted), .error_about = quoted->flow.destination};
}

Verdict Filter::judge(Instant now, Direction direction, ConstBytes bytes) const {
  const auto packet = Packet::parse(bytes);
  if (!packet) return {};
  if (packet->kind == Packet::Kind::kError) return judge_error(*packet);
  if (passes(now, direction, *packet)) return {.passes = true};
  if (packet->kind == Packet::Kind::kLaterFragment) return {};
  return {.refused = packet->flow};
}

}  // namespace ginnel::access
