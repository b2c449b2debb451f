#include "io/linux/network_parse.h"

#include <net/if.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <string_view>

#include "io/linux/netlink_message.h"

namespace ginnel::io {
namespace {

// Encapsulating link kinds (`ip -d link`). PPP is excluded because it is often the uplink.
constexpr std::array<std::string_view, 19> kTunnelKinds = {
    "tun",    "wireguard", "amneziawg", "ovpn",   "ovpn-dco",  "ipip",   "sit",
    "ip6tnl", "gre",       "gretap",    "ip6gre", "ip6gretap", "erspan", "ip6erspan",
    "vti",    "vti6",      "xfrm",      "vxlan",  "geneve"};

// IFF_LOWER_UP, from linux/if.h, which conflicts with net/if.h.
constexpr unsigned kLowerUp = 1 << 16;

std::string attribute_as_string(ConstBytes value) {
  const std::string_view text = as_string_view(value);
  return std::string(text.substr(0, text.find('\0')));
}

std::uint32_t attribute_as_u32(ConstBytes value) {
  return front_as<std::uint32_t>(value).value_or(0);
}

// `link_info` is the nested IFLA_LINKINFO attribute, in which the kind precedes its data.
void parse_link_info(ConstBytes link_info, Interface& out) {
  for_each_attribute(link_info, [&](unsigned type, ConstBytes value) {
    if (type == IFLA_INFO_KIND) out.kind = attribute_as_string(value);
    if (type != IFLA_INFO_DATA || out.kind != "vxlan") return;
    for_each_attribute(value, [&](unsigned option, ConstBytes index) {
      if (option == IFLA_VXLAN_LINK) out.lower = InterfaceIndex(attribute_as_u32(index));
    });
  });
  out.tunnel = std::ranges::count(kTunnelKinds, out.kind) > 0;
}

bool is_ip(std::uint8_t family) { return family == AF_INET || family == AF_INET6; }

// Converts a prefix length to the 128-bit form, clamped to 128.
std::uint8_t mapped_prefix_length(std::uint8_t family, std::uint8_t bits) {
  const unsigned length = (family == AF_INET ? kV4Offset : 0u) + bits;
  return static_cast<std::uint8_t>(std::min(length, 128u));
}

Address unspecified_address(std::uint8_t family) {
  return family == AF_INET ? Address::v4(0) : Address{};
}

}  // namespace

std::optional<Interface> parse_interface(ConstBytes payload) {
  const auto header = front_as<ifinfomsg>(payload);
  if (!header) return std::nullopt;
  Interface out;
  out.index = InterfaceIndex(static_cast<std::uint32_t>(header->ifi_index));
  out.up = (header->ifi_flags & IFF_UP) != 0;
  out.running = (header->ifi_flags & IFF_RUNNING) != 0;
  out.loopback = (header->ifi_flags & IFF_LOOPBACK) != 0;
  out.point_to_point = (header->ifi_flags & IFF_POINTOPOINT) != 0;
  out.broadcast = (header->ifi_flags & (IFF_BROADCAST | IFF_NOARP)) == IFF_BROADCAST;
  out.lower_up = (header->ifi_flags & kLowerUp) != 0;
  bool is_lower_elsewhere = false;
  const std::size_t fixed = netlink_aligned(sizeof *header);
  for_each_attribute(payload.subspan(fixed), [&](unsigned type, ConstBytes value) {
    if (type == IFLA_MTU) out.mtu_bytes = attribute_as_u32(value);
    if (type == IFLA_LINKINFO) parse_link_info(value, out);
    if (type == IFLA_IFNAME) out.name = attribute_as_string(value);
    if (type == IFLA_IFALIAS) out.alias = attribute_as_string(value);
    if (type == IFLA_MASTER) out.master = InterfaceIndex(attribute_as_u32(value));
    if (type == IFLA_LINK) out.lower = InterfaceIndex(attribute_as_u32(value));
    if (type == IFLA_LINK_NETNSID) is_lower_elsewhere = true;
  });
  if (is_lower_elsewhere) out.lower = {};
  return out;
}

std::optional<InterfaceAddress> parse_interface_address(ConstBytes payload) {
  const auto header = front_as<ifaddrmsg>(payload);
  if (!header || !is_ip(header->ifa_family)) return std::nullopt;
  InterfaceAddress out;
  out.index = InterfaceIndex(header->ifa_index);
  out.length = mapped_prefix_length(header->ifa_family, header->ifa_prefixlen);
  std::uint32_t flags = header->ifa_flags;
  bool has_local = false;
  for_each_attribute(payload.subspan(sizeof *header), [&](unsigned type, ConstBytes value) {
    if (type == IFA_FLAGS) flags = attribute_as_u32(value);  // supersedes the 8-bit field
    // On point-to-point links IFA_ADDRESS is the other end, and IFA_LOCAL is ours.
    if (type == IFA_LOCAL || (type == IFA_ADDRESS && !has_local)) {
      out.address = Address::from_wire(value);
      has_local = has_local || type == IFA_LOCAL;
    }
  });
  if (out.address == Address{}) return std::nullopt;
  // For IPv4 the same bit means "secondary", and no address is temporary.
  out.temporary = header->ifa_family == AF_INET6 && (flags & IFA_F_TEMPORARY) != 0;
  out.dynamic = (flags & IFA_F_PERMANENT) == 0;
  out.usable = (flags & (IFA_F_TENTATIVE | IFA_F_DADFAILED | IFA_F_DEPRECATED)) == 0 ||
               (flags & IFA_F_OPTIMISTIC) != 0;
  return out;
}

std::optional<Route> parse_route(ConstBytes payload) {
  const auto header = front_as<rtmsg>(payload);
  // Skip route cache entries.
  if (!header || (header->rtm_flags & RTM_F_CLONED) != 0) return std::nullopt;
  return parse_resolved_route(payload);
}

std::optional<Route> parse_resolved_route(ConstBytes payload) {
  const auto header = front_as<rtmsg>(payload);
  if (!header || !is_ip(header->rtm_family)) return std::nullopt;
  Route out;
  out.type = static_cast<RouteType>(header->rtm_type);
  out.dynamic = header->rtm_protocol < RTPROT_STATIC || header->rtm_protocol == RTPROT_RA ||
                header->rtm_protocol == RTPROT_DHCP;
  out.protocol = header->rtm_protocol;
  out.table = header->rtm_table;
  Address target = unspecified_address(header->rtm_family);
  for_each_attribute(payload.subspan(sizeof *header), [&](unsigned type, ConstBytes value) {
    if (type == RTA_DST) target = Address::from_wire(value);
    if (type == RTA_OIF) out.index = InterfaceIndex(attribute_as_u32(value));
    if (type == RTA_GATEWAY) out.gateway = Address::from_wire(value);
    if (type == RTA_PREFSRC) out.source = Address::from_wire(value);
    if (type == RTA_PRIORITY) out.metric = attribute_as_u32(value);
    if (type == RTA_TABLE) out.table = attribute_as_u32(value);
  });
  out.target = Prefix::make(target, mapped_prefix_length(header->rtm_family, header->rtm_dst_len));
  return out;
}

}  // namespace ginnel::io
