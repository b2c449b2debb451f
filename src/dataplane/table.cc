#include "dataplane/table.h"

#include <algorithm>
#include <bit>
#include <tuple>

#include "base/assert.h"

namespace ginnel::dataplane {
namespace {

constexpr std::uint8_t kV4PrefixBits = 96;  // of a v4-mapped address

Key6 key6(const Address& address) {
  Key6 out;
  for (std::size_t i = 0; i < 8; ++i) {
    out.high = out.high << 8 | address.bytes[i];
    out.low = out.low << 8 | address.bytes[i + 8];
  }
  return out;
}

// The bits of a 64-bit word that follow its first `prefix_bits` bits.
std::uint64_t host_mask(int prefix_bits) {
  return prefix_bits >= 64 ? 0 : ~std::uint64_t{0} >> std::max(prefix_bits, 0);
}

}  // namespace

ForwardingTable::ForwardingTable(std::span<const Prefix> ranges,
                                 std::vector<RelayRegistration> registrations)
    : relay_registrations_(std::move(registrations)) {
  set_ranges(ranges);
}

void ForwardingTable::set_ranges(std::span<const Prefix> ranges) {
  std::vector<Prefix> subnets;
  std::ranges::remove_copy_if(ranges, std::back_inserter(subnets), &Prefix::is_host);
  ranges_ = Ranges::make(std::move(subnets));
}

void ForwardingTable::set_client_scope(std::span<const Prefix> ranges) {
  client_scope_ = ranges.empty() ? nullptr : Ranges::make({ranges.begin(), ranges.end()});
}

std::shared_ptr<const ForwardingTable::Ranges> ForwardingTable::Ranges::make(
    std::vector<Prefix> prefixes) {
  std::vector<RangeMap<std::uint32_t>::Entry> v4;
  std::vector<RangeMap<Key6>::Entry> v6;
  for (std::uint32_t index = 0; index < prefixes.size(); ++index) {
    const Prefix& prefix = prefixes[index];
    if (prefix.address.is_v4() && prefix.length >= kV4PrefixBits) {
      const std::uint32_t first = prefix.address.v4_value();
      const int host_bits = 128 - prefix.length;
      const std::uint64_t size = std::uint64_t{1} << host_bits;
      v4.push_back({first, static_cast<std::uint32_t>(first + (size - 1)), index});
    } else {
      const Key6 first = key6(prefix.address);
      const Key6 last{first.high | host_mask(prefix.length),
                      first.low | host_mask(prefix.length - 64)};
      v6.push_back({first, last, index});
    }
  }
  return std::make_shared<const Ranges>(Ranges{
      std::move(prefixes), RangeMap<std::uint32_t>(std::move(v4)), RangeMap<Key6>(std::move(v6))});
}

void ForwardingTable::set_route(const Prefix& prefix, std::optional<Destination> destination) {
  if (destination) {
    GINNEL_ASSERT(destination->traffic != nullptr);
    destination->mtu_bytes = std::min(destination->mtu_bytes, kMtuBytesMax);
    has_wg_clients_ = has_wg_clients_ || destination->is_wg_client;
  }
  routes_.set(prefix, std::move(destination));
}

void ForwardingTable::set_source(const Endpoint& to, const Address& source) {
  if (source.is_unspecified()) return sources_.erase(to);
  sources_.set(to, source);
}

Address ForwardingTable::source_for(const Endpoint& to) const {
  const Address* found = sources_.find(to);
  return found ? *found : Address{};
}

std::size_t ForwardingTable::PrefixHash::operator()(const Prefix& prefix) const {
  const auto words = std::bit_cast<std::array<std::uint32_t, 4>>(prefix.address.bytes);
  std::size_t out = prefix.length;
  for (const std::uint32_t word : words) out = out * 1'000'003 + word;
  return out;
}

const Prefix* ForwardingTable::Ranges::find(const Address& address) const {
  const std::uint32_t index =
      address.is_v4() ? v4.find(address.v4_value()) : v6.find(key6(address));
  return index == RangeMap<std::uint32_t>::kNoMatch ? nullptr : &prefixes[index];
}

bool ForwardingTable::is_client_route(const Address& client, const Address& remote) const {
  const Destination* const end = route(client);
  if (end == nullptr || !end->is_wg_client || !client_scope_->find(remote)) return false;
  // An exit node's range also contains this node's own addresses, which stay on the fast path.
  const std::optional<Destination>* const host = routes_.find(Prefix::host(remote));
  return host == nullptr || host->has_value();
}

bool ForwardingTable::needs_lookup(const Address& address) const {
  const auto contains_address = [&](const Prefix& overlay) { return overlay.contains(address); };
  return std::ranges::any_of(lookup_ranges_, contains_address) &&
         !routes_.find(Prefix::host(address));
}

const Destination* ForwardingTable::route(const Address& address) const {
  const std::optional<Destination>* found = routes_.find(Prefix::host(address));
  if (const Prefix* range = found || !ranges_ ? nullptr : ranges_->find(address))
    found = routes_.find(*range);
  return found && *found ? &**found : nullptr;
}

bool operator==(const ForwardingTable& a, const ForwardingTable& b) {
  const auto fields = [](const ForwardingTable& x) {
    return std::tie(x.routes_, x.origins_, x.sources_, x.relay_registrations_, x.gate_,
                    x.lookup_ranges_, x.is_starting_);
  };
  const auto client_scope = [](const ForwardingTable& x) {
    return x.client_scope_ ? x.client_scope_->prefixes : std::vector<Prefix>();
  };
  return fields(a) == fields(b) && client_scope(a) == client_scope(b);
}

}  // namespace ginnel::dataplane
