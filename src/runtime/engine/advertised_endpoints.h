// The endpoints that a hub advertises: the entries of hub.public, resolved, and its LAN address if
// it is behind a NAT. Many home routers do not forward packets from the LAN to their own public
// address (hairpinning, RFC 4787 section 6). Performs no I/O.
#pragma once
#include "config/config.h"
#include "runtime/engine/host_network.h"

namespace ginnel::runtime {

class AdvertisedEndpoints {
 public:
  // `listen` is the address that the hub's socket is bound to.
  AdvertisedEndpoints(const std::vector<config::HubAddress>& configured, const Endpoint& listen);

  // Applies the DNS result for `configured[index]`. After a failure, the previous one stays in use.
  void set_resolved(std::size_t index, std::vector<Endpoint> resolved);
  void set_network(const HostNetwork& network, std::optional<io::InterfaceIndex> uplink);

  // Returns the resolved endpoints, primary first.
  std::vector<Endpoint> endpoints() const;
  // Returns "HOST:PORT" for every entry but the primary one.
  std::vector<std::string> alternate_texts() const;

 private:
  struct Entry {
    config::HubAddress configured;
    std::vector<Endpoint> resolved;
  };

  std::vector<Endpoint> usable_endpoints(const Entry& entry) const;
  std::optional<Endpoint> lan_endpoint() const;

  std::vector<Entry> entries_;
  Endpoint listen_;
  std::vector<Address> host_addresses_;
  std::optional<Address> lan_address_;
};

}  // namespace ginnel::runtime
