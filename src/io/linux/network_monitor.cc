#include "io/network_monitor.h"

#include <sys/socket.h>

#include <cerrno>
#include <deque>

#include "io/fd.h"
#include "io/linux/netlink_message.h"
#include "io/linux/network_parse.h"
#include "io/system_error.h"

namespace ginnel::io {
namespace {

constexpr std::uint32_t kGroups = RTMGRP_LINK | RTMGRP_IPV4_IFADDR | RTMGRP_IPV6_IFADDR |
                                  RTMGRP_IPV4_ROUTE | RTMGRP_IPV6_ROUTE | RTMGRP_IPV4_RULE |
                                  1u << (RTNLGRP_IPV6_RULE - 1);

template <class Change, class Parsed>
std::optional<NetworkChange> make_change(const Parsed& state, bool removed) {
  if (!state) return std::nullopt;
  return Change{*state, removed};
}

std::optional<NetworkChange> parse_change(std::uint16_t type, ConstBytes payload) {
  switch (type) {
    case RTM_NEWLINK:
    case RTM_DELLINK:
      return make_change<InterfaceChanged>(parse_interface(payload), type == RTM_DELLINK);
    case RTM_NEWADDR:
    case RTM_DELADDR:
      return make_change<AddressChanged>(parse_interface_address(payload), type == RTM_DELADDR);
    case RTM_NEWROUTE:
    case RTM_DELROUTE: {
      const auto route = parse_route(payload);
      if (route && route->table == RT_TABLE_LOCAL) return std::nullopt;  // they mirror addresses
      return make_change<RouteChanged>(route, type == RTM_DELROUTE);
    }
    case RTM_NEWRULE:
    case RTM_DELRULE: return RulesChanged{};
    default: return std::nullopt;
  }
}

class NetlinkMonitor final : public NetworkMonitor {
 public:
  explicit NetlinkMonitor(Fd fd) : fd_(std::move(fd)), buffer_(64 << 10) {}
  std::optional<NetworkChange> next() override;
  int fd() const override { return fd_.get(); }

 private:
  bool receive();

  Fd fd_;
  ByteVector buffer_;
  std::deque<NetworkChange> changes_;  // from a single datagram, hence bounded
};

}  // namespace

Result<std::unique_ptr<NetworkMonitor>, Error> NetworkMonitor::open() {
  Fd fd(::socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, NETLINK_ROUTE));
  sockaddr_nl name{};
  name.nl_family = AF_NETLINK;
  name.nl_groups = kGroups;
  if (!fd || ::bind(fd.get(), reinterpret_cast<const sockaddr*>(&name), sizeof name) != 0) {
    return Fail(system_error(errno, Errc::kInternal, "monitor network changes"));
  }
  return std::unique_ptr<NetworkMonitor>(new NetlinkMonitor(std::move(fd)));
}

std::optional<NetworkChange> NetlinkMonitor::next() {
  while (changes_.empty()) {
    if (!receive()) return std::nullopt;
  }
  NetworkChange out = std::move(changes_.front());
  changes_.pop_front();
  return out;
}

// Returns false if no datagram is pending.
bool NetlinkMonitor::receive() {
  const ssize_t bytes_read = ::recv(fd_.get(), buffer_.data(), buffer_.size(), 0);
  if (bytes_read < 0 && errno == ENOBUFS) {  // overflow; see netlink(7)
    changes_.emplace_back(MonitorOverflow{});
    return true;
  }
  if (bytes_read <= 0) return false;
  for_each_message(std::span(buffer_).first(static_cast<std::size_t>(bytes_read)),
                   [&](const nlmsghdr& header, ConstBytes payload) {
                     if (auto change = parse_change(header.nlmsg_type, payload)) {
                       changes_.push_back(*std::move(change));
                     }
                   });
  return true;
}

}  // namespace ginnel::io
