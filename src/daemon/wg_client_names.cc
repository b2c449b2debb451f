#include "daemon/wg_client_names.h"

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

bool WgClientNames::is_needed() const {
  return !engine_.node().wg_clients().advertised_clients(io::now()).empty();
}

void WgClientNames::update(const std::vector<Address>& addresses) {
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

Result<std::unique_ptr<WgClientDns>, Error> WgClientNames::open(
    const std::vector<Address>& addresses) {
  if (addresses.empty()) return Fail(Error{Errc::kNoTun, "no TUN device", ""});
  const auto is_wg_client = [this](const Address& address) {
    const node::Session* peer = engine_.node().wg_clients().find_by_address(address);
    return peer && peer->has_mesh_access();
  };
  return WgClientDns::open(engine_.loop(), addresses.front(),
                           engine_.startup_state().identity.enrollment.network_name, is_wg_client);
}

}  // namespace ginnel::daemon
