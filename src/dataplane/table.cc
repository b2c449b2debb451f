#include "dataplane/table.h"

#include <algorithm>
#include <bit>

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

ForwardingTable::ForwardingTable(TableContents contents) : contents_(std::move(contents)) {
  for (Destination& destination : contents_.destinations) {
    destination.mtu_bytes = std::min(destination.mtu_bytes, kMtuBytesMax);
    GINNEL_ASSERT(destination.traffic != nullptr);
    has_wg_clients_ = has_wg_clients_ || destination.is_wg_client;
    destination.source = source_for(destination.to);
  }
  for (Origin& entry : contents_.origins) {
    if (entry.expected.path == kSocket) entry.expected_local = source_for(entry.expected.endpoint);
  }
  build_routes();
  build_origins();
}

Address ForwardingTable::source_for(const Endpoint& to) const {
  const auto found = std::ranges::lower_bound(contents_.sources, to, {}, &SourceAddress::remote);
  return found != contents_.sources.end() && found->remote == to ? found->local : Address{};
}

void ForwardingTable::build_routes() {
  std::vector<RangeMap<std::uint32_t>::Entry> v4;
  std::vector<RangeMap<Key6>::Entry> v6;
  const auto add = [&](const Prefix& prefix, std::uint32_t value) {
    if (prefix.address.is_v4() && prefix.length >= kV4PrefixBits) {
      const std::uint32_t first = prefix.address.v4_value();
      const int host_bits = 128 - prefix.length;
      const std::uint64_t size = std::uint64_t{1} << host_bits;
      v4.push_back({first, static_cast<std::uint32_t>(first + (size - 1)), value});
    } else {
      const Key6 first = key6(prefix.address);
      const Key6 last{first.high | host_mask(prefix.length),
                      first.low | host_mask(prefix.length - 64)};
      v6.push_back({first, last, value});
    }
  };
  for (const Prefix& local : contents_.local_ranges) add(local, RangeMap<std::uint32_t>::kNoMatch);
  for (const ForwardingRoute& route : contents_.routes) {
    GINNEL_ASSERT(route.destination < contents_.destinations.size());
    add(route.prefix, static_cast<std::uint32_t>(route.destination));
  }
  for (const Address& own : contents_.own_addresses) {
    add(Prefix::host(own), RangeMap<std::uint32_t>::kNoMatch);
  }
  v4_ = RangeMap<std::uint32_t>(std::move(v4));
  v6_ = RangeMap<Key6>(std::move(v6));
}

void ForwardingTable::build_origins() {
  slots_.assign(std::bit_ceil(2 * contents_.origins.size() + 1), 0);
  for (std::size_t i = 0; i < contents_.origins.size(); ++i) {
    GINNEL_ASSERT(contents_.origins[i].key_pair != nullptr);
    GINNEL_ASSERT(contents_.origins[i].traffic != nullptr);
    std::size_t slot = contents_.origins[i].key_pair->local_index().value() & (slots_.size() - 1);
    while (slots_[slot] != 0) slot = (slot + 1) & (slots_.size() - 1);
    slots_[slot] = static_cast<std::uint32_t>(i + 1);
  }
}

const Destination* ForwardingTable::route(const Address& address) const {
  const std::uint32_t found =
      address.is_v4() ? v4_.find(address.v4_value()) : v6_.find(key6(address));
  return found == RangeMap<std::uint32_t>::kNoMatch ? nullptr : &contents_.destinations[found];
}

const Origin* ForwardingTable::origin(wireguard::ReceiverIndex index) const {
  for (std::size_t slot = index.value() & (slots_.size() - 1); slots_[slot] != 0;
       slot = (slot + 1) & (slots_.size() - 1)) {
    const Origin& origin = contents_.origins[slots_[slot] - 1];
    if (origin.key_pair->local_index() == index) return &origin;
  }
  return nullptr;
}

}  // namespace ginnel::dataplane
