#include "daemon/overlay_dns.h"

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

bool OverlayDns::is_needed() const {
  return std::ranges::any_of(engine_.config().wireguard_peers,
                             &config::WireguardPeer::reaches_network);
}

void OverlayDns::update(const std::vector<Address>& addresses) {
  failure_.reset();
  if (!is_needed()) return server_.reset();
  if (server_ && std::ranges::count(addresses, server_->address()) == 0) server_.reset();
  if (!server_) {
    auto opened = open(addresses);
    if (!opened) {
      failure_ = {opened.error().code,
                  "DNS for WireGuard clients is unavailable: " + opened.error().text,
                  "it requires a TUN device and a free port 53 on the overlay address"};
      return;
    }
    server_ = *std::move(opened);
  }
  server_->names().set(collect_names(engine_.node()), {});
}

Result<std::unique_ptr<DnsForwarder>, Error> OverlayDns::open(
    const std::vector<Address>& addresses) {
  if (addresses.empty()) return Fail(Error{Errc::kNoTun, "no TUN device", ""});
  const auto is_client = [this](const Address& address) {
    const node::Session* peer = engine_.node().wg_clients().find_by_address(address);
    return peer && peer->has_mesh_access();
  };
  return DnsForwarder::open(engine_.loop(), addresses.front(),
                            engine_.startup_state().identity.enrollment.network_name, is_client);
}

}  // namespace ginnel::daemon
