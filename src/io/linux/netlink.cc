#include "io/linux/netlink.h"

#include <net/if.h>
#include <sys/socket.h>

#include <cerrno>
#include <fstream>

#include "io/blocking.h"
#include "io/linux/netlink_message.h"
#include "io/linux/network_parse.h"
#include "io/system_error.h"

namespace ginnel::io {
namespace {

// Interrupted dumps (NLM_F_DUMP_INTR) are retried. The last attempt is used regardless, since
// NetworkMonitor will report the change.
constexpr int kDumpAttempts = 4;

sa_family_t family_of(const Address& address) { return address.is_v4() ? AF_INET : AF_INET6; }

std::uint8_t wire_length(const Address& address, std::uint8_t length) {
  return static_cast<std::uint8_t>(address.is_v4() ? length - 96 : length);
}

NetlinkRequest address_request(std::uint16_t type, std::uint16_t flags,
                               const InterfaceAddress& address) {
  ifaddrmsg header{};
  header.ifa_family = static_cast<std::uint8_t>(family_of(address.address));
  header.ifa_prefixlen = wire_length(address.address, address.length);
  header.ifa_index = address.index.value();
  NetlinkRequest request(type, flags, header);
  request.attribute(IFA_LOCAL, address.address.wire());
  request.attribute(IFA_ADDRESS, address.address.wire());
  request.attribute_u32(IFA_FLAGS, IFA_F_NODAD);
  return request;
}

NetlinkRequest route_request(std::uint16_t type, std::uint16_t flags, const Route& route) {
  const Address& target = route.target.address;
  const bool on_link = route.gateway.is_unspecified();
  rtmsg header{};
  header.rtm_family = static_cast<std::uint8_t>(family_of(target));
  header.rtm_dst_len = wire_length(target, route.target.length);
  header.rtm_table = RT_TABLE_UNSPEC;  // the 32-bit id goes in RTA_TABLE
  header.rtm_type = static_cast<std::uint8_t>(route.type);
  // The kernel resolves the gateway of a new route only through routes with link scope. The
  // tunnel's policy routes must not qualify, or `ip route add default via GATEWAY` would select the
  // tunnel. On removal, RT_SCOPE_NOWHERE matches any scope.
  const bool is_policy_route = is_overlay_table(route.table) && route.source.is_unspecified();
  const unsigned char scope = on_link && !is_policy_route ? RT_SCOPE_LINK : RT_SCOPE_UNIVERSE;
  header.rtm_scope = type == RTM_DELROUTE ? static_cast<unsigned char>(RT_SCOPE_NOWHERE) : scope;
  header.rtm_protocol = type == RTM_DELROUTE ? std::uint8_t{RTPROT_UNSPEC} : route.protocol;
  NetlinkRequest request(type, flags, header);
  request.attribute_u32(RTA_TABLE, route.table);
  request.attribute(RTA_DST, target.wire());
  if (route.is_unicast()) request.attribute_u32(RTA_OIF, route.index.value());
  if (!on_link) request.attribute(RTA_GATEWAY, route.gateway.wire());
  if (!route.source.is_unspecified()) request.attribute(RTA_PREFSRC, route.source.wire());
  if (route.metric != 0) request.attribute_u32(RTA_PRIORITY, route.metric);
  if (type == RTM_NEWROUTE && route.initial_cwnd != 0)
    request.begin_nest(RTA_METRICS).attribute_u32(RTAX_INITCWND, route.initial_cwnd).end_nest();
  return request;
}

Error netlink_error(int error_number, const std::string& operation) {
  Error error = system_error(error_number, Errc::kInternal, operation);
  if (error.code == Errc::kPermission) error.hint = "requires root or CAP_NET_ADMIN";
  return error;
}

}  // namespace

bool has_ipv6(const std::string& interface) {
  std::ifstream in("/proc/sys/net/ipv6/conf/" + interface + "/disable_ipv6");
  int disabled = 1;
  return in >> disabled && disabled == 0;
}

struct Netlink::Reply {
  int error_number = 0;      // 0 on success
  bool interrupted = false;  // the tables changed during the dump
};

Result<std::unique_ptr<Netlink>, Error> Netlink::open() {
  Fd fd(::socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_ROUTE));
  if (!fd) return Fail(netlink_error(errno, "open a netlink socket"));
  return std::unique_ptr<Netlink>(new Netlink(std::move(fd)));
}

// Sends the request and reads until its acknowledgement, error or end of dump.
template <class Visit>
Netlink::Reply Netlink::exchange(NetlinkRequest& request, Visit&& visit) {
  const std::uint32_t sequence = ++sequence_;
  const ConstBytes bytes = request.finish(sequence);
  if (::send(fd_.get(), bytes.data(), bytes.size(), 0) < 0) return {errno};
  Reply reply;
  for (bool done = false; !done;) {
    const ssize_t bytes_read = ::recv(fd_.get(), buffer_.data(), buffer_.size(), 0);
    if (bytes_read < 0 && errno == EINTR) continue;
    if (bytes_read <= 0) return {bytes_read < 0 ? errno : EIO};
    for_each_message(
        std::span(buffer_).first(static_cast<std::size_t>(bytes_read)),
        [&](const nlmsghdr& header, ConstBytes payload) {
          if (header.nlmsg_seq != sequence) return;  // left over from a failed exchange
          reply.interrupted = reply.interrupted || (header.nlmsg_flags & NLM_F_DUMP_INTR) != 0;
          if (header.nlmsg_type == NLMSG_ERROR) {
            const auto error = front_as<nlmsgerr>(payload);
            reply.error_number = error ? -error->error : EBADMSG;
          }
          done = done || header.nlmsg_type == NLMSG_ERROR || header.nlmsg_type == NLMSG_DONE;
          if (!done) visit(header.nlmsg_type, payload);
        });
  }
  return reply;
}

Result<void, Error> Netlink::change(NetlinkRequest& request, const std::string& operation,
                                    int ignored_errno) {
  assert_may_block("a change to the network configuration");
  const Reply reply = exchange(request, [](std::uint16_t, ConstBytes) {});
  if (reply.error_number == 0 || reply.error_number == ignored_errno) return {};
  return Fail(netlink_error(reply.error_number, operation));
}

template <class Value, class Parse>
Result<std::vector<Value>, Error> Netlink::dump(NetlinkRequest& request,
                                                const std::string& operation, Parse&& parse) {
  std::vector<Value> out;
  for (int i = 0; i < kDumpAttempts; ++i) {
    out.clear();
    const Reply reply = exchange(request, [&](std::uint16_t, ConstBytes payload) {
      if (auto value = parse(payload)) out.push_back(*std::move(value));
    });
    if (reply.error_number != 0) return Fail(netlink_error(reply.error_number, operation));
    if (!reply.interrupted) break;
  }
  return out;
}

Result<std::vector<Interface>, Error> Netlink::interfaces() {
  NetlinkRequest request(RTM_GETLINK, NLM_F_DUMP, ifinfomsg{});
  return dump<Interface>(request, "list interfaces", parse_interface);
}

Result<std::vector<InterfaceAddress>, Error> Netlink::addresses() {
  NetlinkRequest request(RTM_GETADDR, NLM_F_DUMP, ifaddrmsg{});
  return dump<InterfaceAddress>(request, "list addresses", parse_interface_address);
}

Result<std::vector<Route>, Error> Netlink::routes() {
  NetlinkRequest request(RTM_GETROUTE, NLM_F_DUMP, rtmsg{});
  return dump<Route>(request, "list routes", [](ConstBytes payload) {
    auto route = parse_route(payload);
    if (route && route->table == RT_TABLE_LOCAL) route.reset();
    return route;
  });
}

std::optional<Route> Netlink::look_up(const RouteQuery& query) {
  const bool has_source = !query.from.is_unspecified();
  rtmsg header{};
  header.rtm_family = static_cast<std::uint8_t>(family_of(query.to));
  header.rtm_dst_len = wire_length(query.to, 128);
  if (has_source) header.rtm_src_len = header.rtm_dst_len;
  NetlinkRequest request(RTM_GETROUTE, NLM_F_ACK, header);
  request.attribute(RTA_DST, query.to.wire());
  if (has_source) request.attribute(RTA_SRC, query.from.wire());
  request.attribute_u32(RTA_OIF, query.through.value());
  request.attribute_u32(RTA_MARK, query.mark);
  std::optional<Route> out;
  const Reply reply = exchange(
      request, [&](std::uint16_t, ConstBytes payload) { out = parse_resolved_route(payload); });
  return reply.error_number == 0 ? out : std::nullopt;
}

std::optional<InterfaceIndex> Netlink::egress_interface(const Address& destination,
                                                        std::uint32_t mark) {
  const auto route = look_up({.to = destination, .mark = mark});
  return route ? std::optional(route->index) : std::nullopt;
}

TunUsers Netlink::tun_users(InterfaceIndex index) {
  ifinfomsg header{};
  header.ifi_index = static_cast<int>(index.value());
  NetlinkRequest request(RTM_GETLINK, NLM_F_ACK, header);
  TunUsers out;
  exchange(request, [&](std::uint16_t, ConstBytes payload) {
    if (payload.size() < sizeof header) return;
    const ConstBytes link = find_attribute(payload.subspan(sizeof header), IFLA_LINKINFO);
    const ConstBytes tun = find_attribute(link, IFLA_INFO_DATA);
    out.owner = front_as<std::uint32_t>(find_attribute(tun, IFLA_TUN_OWNER));
    for (const unsigned type : {IFLA_TUN_NUM_QUEUES, IFLA_TUN_NUM_DISABLED_QUEUES})
      out.queues += front_as<std::uint32_t>(find_attribute(tun, type)).value_or(0);
  });
  return out;
}

Result<void, Error> Netlink::set_link(InterfaceIndex index, const LinkChange& settings) {
  ifinfomsg header{};
  header.ifi_index = static_cast<int>(index.value());
  if (settings.up) {
    header.ifi_change = IFF_UP;
    header.ifi_flags = *settings.up ? IFF_UP : 0;
  }
  NetlinkRequest request(RTM_NEWLINK, NLM_F_ACK, header);
  if (settings.mtu_bytes) request.attribute_u32(IFLA_MTU, *settings.mtu_bytes);
  if (settings.queue_packets) request.attribute_u32(IFLA_TXQLEN, *settings.queue_packets);
  if (settings.alias) request.attribute(IFLA_IFALIAS, bytes_of(*settings.alias));
  return change(request, "change interface " + std::to_string(index.value()));
}

Result<void, Error> Netlink::remove_link(InterfaceIndex index) {
  ifinfomsg header{};
  header.ifi_index = static_cast<int>(index.value());
  NetlinkRequest request(RTM_DELLINK, NLM_F_ACK, header);
  return change(request, "remove interface " + std::to_string(index.value()), ENODEV);
}

Result<void, Error> Netlink::disable_link_local(InterfaceIndex index) {
  ifinfomsg header{};
  header.ifi_index = static_cast<int>(index.value());
  NetlinkRequest request(RTM_NEWLINK, NLM_F_ACK, header);
  request.begin_nest(IFLA_AF_SPEC).begin_nest(AF_INET6);
  request.attribute_u8(IFLA_INET6_ADDR_GEN_MODE, IN6_ADDR_GEN_MODE_NONE);
  request.end_nest().end_nest();
  return change(request, "change interface " + std::to_string(index.value()), EAFNOSUPPORT);
}

Result<void, Error> Netlink::add_address(const InterfaceAddress& address) {
  NetlinkRequest request =
      address_request(RTM_NEWADDR, NLM_F_ACK | NLM_F_CREATE | NLM_F_EXCL, address);
  return change(request, "add address " + address.address.text(), EEXIST);
}

Result<void, Error> Netlink::remove_address(const InterfaceAddress& address) {
  NetlinkRequest request = address_request(RTM_DELADDR, NLM_F_ACK, address);
  return change(request, "remove address " + address.address.text(), EADDRNOTAVAIL);
}

Result<void, Error> Netlink::add_route(const Route& route) {
  NetlinkRequest request =
      route_request(RTM_NEWROUTE, NLM_F_ACK | NLM_F_CREATE | NLM_F_REPLACE, route);
  return change(request, "add route " + route.target.text());
}

Result<void, Error> Netlink::remove_route(const Route& route) {
  NetlinkRequest request = route_request(RTM_DELROUTE, NLM_F_ACK, route);
  return change(request, "remove route " + route.target.text(), ESRCH);
}

Result<std::vector<RoutingRule>, Error> Netlink::rules() {
  NetlinkRequest request(RTM_GETRULE, NLM_F_DUMP, rtmsg{});
  return dump<RoutingRule>(request, "list routing rules", parse_rule);
}

Result<void, Error> Netlink::add_rule(const RoutingRule& rule) {
  NetlinkRequest request = rule_request(RTM_NEWRULE, NLM_F_ACK | NLM_F_CREATE, rule);
  return change(request, "add a routing rule");
}

Result<void, Error> Netlink::remove_rule(const RoutingRule& rule) {
  NetlinkRequest request = rule_request(RTM_DELRULE, NLM_F_ACK, rule);
  return change(request, "remove a routing rule", ENOENT);
}

Result<std::unique_ptr<NetworkReader>, Error> NetworkReader::open() {
  auto netlink = Netlink::open();
  if (!netlink) return Fail(netlink.error());
  return std::unique_ptr<NetworkReader>(*std::move(netlink));
}

}  // namespace ginnel::io
