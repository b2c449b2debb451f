// Enables forwarding for the address families of the advertised ranges. HostJournal reverts the
// changes.
#pragma once
#include "daemon/host_network/firewall.h"
#include "daemon/host_network/host_journal.h"

namespace ginnel::daemon {

class HostRouter {
 public:
  explicit HostRouter(HostJournal& journal);

  // Reverts the forwarding that `firewall` no longer needs. Returns the interfaces that must be
  // guarded before calling enable().
  GuardedInterfaces prepare(const Firewall& firewall, std::span<const io::Interface> interfaces);
  // Errors: kPermission.
  Result<void, Error> enable(const Firewall& firewall, std::span<const io::Interface> interfaces);

 private:
  bool is_managed(const std::string& key) const;
  Result<void, Error> enable_ipv6(io::InterfaceIndex device,
                                  std::span<const io::Interface> interfaces);

  HostJournal& journal_;
  bool routes_ipv4_ = false, routes_ipv6_ = false;
  // When IPv6 forwarding was last off, or else when this object first saw it.
  std::set<io::InterfaceIndex> preexisting_;
};

}  // namespace ginnel::daemon
