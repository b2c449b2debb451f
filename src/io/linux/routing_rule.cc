#include "io/linux/routing_rule.h"

#include <linux/fib_rules.h>
#include <sys/socket.h>

#include "io/linux/netlink_message.h"
#include "io/underlay.h"

namespace ginnel::io {

NetlinkRequest rule_request(std::uint16_t type, std::uint16_t flags, const RoutingRule& rule) {
  fib_rule_hdr header{};
  header.family = rule.is_v4 ? AF_INET : AF_INET6;
  header.action = FR_ACT_TO_TBL;
  if (rule.mark == RoutingRule::Mark::kNotUnderlay) header.flags = FIB_RULE_INVERT;
  if (rule.from) header.src_len = rule.is_v4 ? 32 : 128;
  NetlinkRequest request(type, flags, header);
  request.attribute_u32(FRA_PRIORITY, rule.priority).attribute_u32(FRA_TABLE, rule.table);
  // systemd-networkd deletes unknown rules of any other protocol.
  request.attribute_u8(FRA_PROTOCOL, RTPROT_KERNEL);
  // Rules have no field for a label. Suppressing a nonexistent interface group has no effect.
  request.attribute_u32(FRA_SUPPRESS_IFGROUP, rule.owner);
  if (rule.mark != RoutingRule::Mark::kAny)
    request.attribute_u32(FRA_FWMARK, kUnderlayMark).attribute_u32(FRA_FWMASK, kUnderlayMarkMask);
  if (rule.from) request.attribute(FRA_SRC, rule.from->wire());
  return request;
}

std::optional<RoutingRule> parse_rule(ConstBytes payload) {
  const auto header = front_as<fib_rule_hdr>(payload);
  if (!header) return std::nullopt;
  RoutingRule out{.is_v4 = header->family == AF_INET};
  const auto mark = (header->flags & FIB_RULE_INVERT) != 0 ? RoutingRule::Mark::kNotUnderlay
                                                           : RoutingRule::Mark::kUnderlay;
  for_each_attribute(payload.subspan(sizeof *header), [&](unsigned type, ConstBytes value) {
    const std::uint32_t number = front_as<std::uint32_t>(value).value_or(0);
    if (type == FRA_PRIORITY) out.priority = number;
    if (type == FRA_TABLE) out.table = number;
    if (type == FRA_SUPPRESS_IFGROUP && is_overlay_table(number)) out.owner = number;
    if (type == FRA_FWMARK) out.mark = mark;
    if (type == FRA_SRC) out.from = Address::from_wire(value);
  });
  return out;
}

}  // namespace ginnel::io
