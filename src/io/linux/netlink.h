// A synchronous rtnetlink client for links, addresses, routes and rules. Not thread-safe. All calls
// can fail with kPermission (CAP_NET_ADMIN required) or kInternal.
#pragma once
#include <ginnel/error.h>

#include <memory>
#include <vector>

#include "io/fd.h"
#include "io/linux/routing_rule.h"
#include "io/network_reader.h"
#include "io/network_state.h"
#include "io/underlay.h"

namespace ginnel::io {

class NetlinkRequest;

// Returns false if IPv6 is unavailable or disabled on the interface, as is common in Docker.
bool has_ipv6(const std::string& interface);

struct LinkChange {
  std::optional<std::uint32_t> mtu_bytes{};
  std::optional<std::uint32_t> queue_packets{};
  std::optional<bool> up{};
  std::optional<std::string> alias{};
};

struct TunUsers {
  std::optional<std::uint32_t> owner{};  // a user ID
  std::size_t queues = 0;                // open descriptors, in any process
};

class Netlink final : public NetworkReader {
 public:
  static Result<std::unique_ptr<Netlink>, Error> open();

  Result<std::vector<Interface>, Error> interfaces() override;
  Result<std::vector<InterfaceAddress>, Error> addresses() override;
  Result<std::vector<Route>, Error> routes() override;
  std::optional<Route> look_up(const RouteQuery& query) override;
  bool can_select_uplinks() const override { return true; }
  // Returns the interface that a packet with this fwmark would use, or nullopt if there is
  // no route.
  std::optional<InterfaceIndex> egress_interface(const Address& destination,
                                                 std::uint32_t mark = kUnderlayMark);
  // Returns a consistent snapshot for a multi-queue TUN device, or an empty one on failure.
  TunUsers tun_users(InterfaceIndex index);

  Result<void, Error> set_link(InterfaceIndex index, const LinkChange& change);
  // Idempotent.
  Result<void, Error> remove_link(InterfaceIndex index);
  // Suppresses the fe80:: address and router solicitations, which are useless on a TUN device. Call
  // before bringing the link up. No-op without IPv6.
  Result<void, Error> disable_link_local(InterfaceIndex index);

  // Idempotent. Skips IPv6 duplicate address detection.
  Result<void, Error> add_address(const InterfaceAddress& address);
  // Idempotent.
  Result<void, Error> remove_address(const InterfaceAddress& address);
  // Replaces an existing route to the same target.
  Result<void, Error> add_route(const Route& route);
  // Idempotent.
  Result<void, Error> remove_route(const Route& route);

  Result<std::vector<RoutingRule>, Error> rules();
  Result<void, Error> add_rule(const RoutingRule& rule);
  // Idempotent.
  Result<void, Error> remove_rule(const RoutingRule& rule);

 private:
  explicit Netlink(Fd fd) : fd_(std::move(fd)), buffer_(kReplyBytes) {}
  // netlink(7): the kernel fills at most 32 KiB per dump message.
  static constexpr std::size_t kReplyBytes = 64 << 10;

  struct Reply;
  Result<void, Error> change(NetlinkRequest& request, const std::string& operation,
                             int ignored_errno = 0);
  template <class Value, class Parse>
  Result<std::vector<Value>, Error> dump(NetlinkRequest& request, const std::string& operation,
                                         Parse&& parse);
  template <class Visit>
  Reply exchange(NetlinkRequest& request, Visit&& visit);

  Fd fd_;
  ByteVector buffer_;
  std::uint32_t sequence_ = 0;
};

}  // namespace ginnel::io
