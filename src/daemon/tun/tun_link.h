// The daemon's TUN device, configured with the node's overlay addresses and routes. The data plane
// moves its packets.
//
// A WireGuard client's range that is already in use on the host is skipped.
//
// addresses(), setup() and change_addresses() belong to the reconciler's thread. All other state is
// constant after activate().
#pragma once
#include <memory>
#include <string>
#include <vector>

#include "config/config.h"
#include "daemon/tun/persistent_device.h"
#include "io/linux/netlink.h"
#include "io/linux/tun.h"
#include "runtime/engine/host_network.h"

namespace ginnel::daemon {

struct TunLinkOptions {
  std::vector<Address> addresses;  // the node's overlay addresses
  Prefix overlay_v4;
  std::vector<Prefix> routes{};  // extra ranges for WireGuard clients
  std::uint32_t mtu_bytes = 1392;
  std::string name{};         // previous name, reused if available
  bool yields_to_lan = true;  // whether addresses, which the LAN may assign, count as conflicts
  std::size_t queues = 1;
  std::optional<PersistentDevice> persistence{};

  io::TunSetup setup_for(const std::vector<Address>& own) const;
};

inline std::uint32_t tun_mtu(const config::Config& config) {
  return config.tun.mtu.value_or(TunLinkOptions{}.mtu_bytes);
}

class TunLink {
 public:
  // The device is up, but gets no new addresses until activate(). Errors: kPermission, kNoTun.
  static Result<std::unique_ptr<TunLink>, Error> open(const TunLinkOptions& options);

  // Applies setup(). Call once the firewall protects the addresses. Errors: as Netlink.
  Result<void, Error> activate();
  bool is_active() const { return is_active_; }

  // Whether the device outlives this object.
  bool is_persistent() const { return options_.persistence.has_value(); }
  const io::Tun& device() const { return *tun_; }
  // The desired configuration. IPv6 settings apply only if the host has IPv6.
  io::TunSetup setup() const { return options_.setup_for(addresses_); }
  // Without the skipped ranges.
  const TunLinkOptions& options() const { return options_; }
  const std::vector<Address>& addresses() const { return addresses_; }
  // Replaces the node's overlay addresses. Errors: as Netlink.
  Result<void, Error> change_addresses(const std::vector<Address>& addresses);
  // One kAddressInUse error per skipped range, naming the conflicting interface.
  const std::vector<Error>& skipped_ranges() const { return skipped_ranges_; }
  bool has_ipv6() const { return io::has_ipv6(tun_->name()); }

 private:
  explicit TunLink(TunLinkOptions options)
      : options_(std::move(options)), addresses_(options_.addresses) {}
  Result<void, Error> attach(const std::vector<io::Interface>& interfaces);
  void skip_conflicting_ranges(const runtime::HostNetwork& network);
  Result<void, Error> remove_stale(io::Netlink& netlink, const runtime::HostNetwork& network) const;

  TunLinkOptions options_;
  std::vector<Address> addresses_;
  std::unique_ptr<io::Tun> tun_;
  std::vector<Error> skipped_ranges_;
  bool is_active_ = false;
};

}  // namespace ginnel::daemon
