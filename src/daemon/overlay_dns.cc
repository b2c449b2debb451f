#include "daemon/overlay_dns.h"

#include "base/internet.h"
#include "io/clock.h"

namespace ginnel::daemon {

NameTable::Names collect_names(const node::Node& node) {
  NameTable::Names out{{node.self().name, node.self().addresses}};
  for (const PeerInfo& peer : node.status().snapshot(io::now()).peers) {
    if (node.is_ambiguous(peer.name) || peer.name == node.self().name) continue;
    std::vector<Address>& addresses = out[peer.name] = {};
    for (const std::string& text : peer.addresses) {
      if (const auto address = Address::parse(text)) addresses.push_back(*address);
    }
  }
  return out;
}

bool OverlayDns::is_exit_node() const {
  return std::ranges::any_of(engine_.config().routes.advertise, is_exit, &AdvertisedRoute::range);
}

bool OverlayDns::is_needed() const {
  return is_exit_node() || !engine_.node().wg_clients().advertised_clients(io::now()).empty();
}

void OverlayDns::update(const std::vector<Address>& addresses) {
  failure_.reset();
  if (!is_needed()) return servers_.clear();
  if (server() && std::ranges::count(addresses, server()->address()) == 0) servers_.clear();
  std::optional<Error> error;
  if (addresses.empty()) error = Error{Errc::kNoTun, "no TUN device", ""};
  while (!error && servers_.size() < addresses.size()) {
    if (auto opened = open(addresses[servers_.size()])) {
      servers_.push_back(*std::move(opened));
    } else {
      error = opened.error();
    }
  }
  // The second address is missing if the host has no IPv6.
  if (error && servers_.empty()) {
    failure_ = {error->code,
                "DNS for WireGuard clients and exit node users is unavailable: " + error->text,
                "it requires a TUN device and a free port " + std::to_string(kOverlayDnsPort) +
                    " on the overlay address"};
  }
  const NameTable::Names names = collect_names(engine_.node());
  for (const auto& forwarder : servers_) forwarder->names().set(names, {});
}

// On an exit node, the firewall and the access rules decide which packets reach the socket.
Result<std::unique_ptr<DnsForwarder>, Error> OverlayDns::open(const Address& address) {
  const auto is_client = [this](const Address& source) {
    if (std::ranges::any_of(engine_.node().routes().policy().advertised, is_exit)) return true;
    const node::Session* peer = engine_.node().wg_clients().find_by_address(source);
    return peer && peer->has_mesh_access();
  };
  return DnsForwarder::open(engine_.loop(), address,
                            engine_.startup_state().identity.enrollment.network_name, is_client);
}

}  // namespace ginnel::daemon
