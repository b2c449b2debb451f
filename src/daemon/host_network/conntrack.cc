#include "daemon/host_network/conntrack.h"

#include <netinet/in.h>
// These headers must be included after netinet/in.h.
#include <linux/netfilter/nfnetlink.h>
#include <linux/netfilter/nfnetlink_conntrack.h>
#include <sys/socket.h>

#include <array>

#include "base/reader.h"
#include "io/fd.h"
#include "io/linux/netlink_message.h"

namespace ginnel::daemon {
namespace {

io::NetlinkRequest find_by_reply(io::Transport transport, const Endpoint& from,
                                 const Endpoint& to) {
  const bool is_v4 = from.address.is_v4();
  const std::array ports{htons(from.port), htons(to.port)};
  io::NetlinkRequest out(
      NFNL_SUBSYS_CTNETLINK << 8 | IPCTNL_MSG_CT_GET, 0,
      nfgenmsg{static_cast<std::uint8_t>(is_v4 ? AF_INET : AF_INET6), NFNETLINK_V0, 0});
  out.begin_nest(CTA_TUPLE_REPLY | NLA_F_NESTED)
      .begin_nest(CTA_TUPLE_IP | NLA_F_NESTED)
      .attribute(is_v4 ? CTA_IP_V4_SRC : CTA_IP_V6_SRC, from.address.wire())
      .attribute(is_v4 ? CTA_IP_V4_DST : CTA_IP_V6_DST, to.address.wire())
      .end_nest()
      .begin_nest(CTA_TUPLE_PROTO | NLA_F_NESTED)
      .attribute_u8(CTA_PROTO_NUM, transport == io::Transport::kTcp ? IPPROTO_TCP : IPPROTO_UDP)
      .attribute(CTA_PROTO_SRC_PORT, std::as_bytes(std::span(ports).first<1>()))
      .attribute(CTA_PROTO_DST_PORT, std::as_bytes(std::span(ports).last<1>()))
      .end_nest()
      .end_nest();
  return out;
}

}  // namespace

std::optional<Endpoint> original_destination(io::Transport transport, const Endpoint& client,
                                             const Endpoint& server) {
  const io::Fd socket(::socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_NETFILTER));
  io::NetlinkRequest request = find_by_reply(transport, server, client);
  const ConstBytes bytes = request.finish(1);
  if (::send(socket.get(), bytes.data(), bytes.size(), 0) < 0) return std::nullopt;
  // The kernel queues its response during send().
  std::array<std::byte, 4096> buffer{};
  const ssize_t size = ::recv(socket.get(), buffer.data(), buffer.size(), MSG_DONTWAIT);
  if (size < 0) return std::nullopt;
  std::optional<Endpoint> out;
  const auto read_flow = [&](const nlmsghdr& header, ConstBytes payload) {
    if (header.nlmsg_type < NLMSG_MIN_TYPE || payload.size() < sizeof(nfgenmsg)) return;
    const ConstBytes tuple = io::find_attribute(payload.subspan(sizeof(nfgenmsg)), CTA_TUPLE_ORIG);
    const ConstBytes address =
        io::find_attribute(io::find_attribute(tuple, CTA_TUPLE_IP),
                           server.address.is_v4() ? CTA_IP_V4_DST : CTA_IP_V6_DST);
    Reader port(io::find_attribute(io::find_attribute(tuple, CTA_TUPLE_PROTO), CTA_PROTO_DST_PORT));
    if (address.size() == server.address.wire().size())
      out = Endpoint{Address::from_wire(address), port.u16be()};
  };
  io::for_each_message(ConstBytes(buffer).first(static_cast<std::size_t>(size)), read_flow);
  return out;
}

}  // namespace ginnel::daemon
