#include "daemon/guest_names.h"

#include "io/clock.h"

namespace ginnel::runtime {

NameTable::Names names_of_network(const node::Node& node) {
  NameTable::Names out{{node.self().name, node.self().addresses}};
  for (const PeerInfo& peer : node.look().status(io::now()).peers) {
    // A name that two nodes have is left out, because it is not clear which node it means.
    if (node.is_ambiguous(peer.name) || peer.name == node.self().name) continue;
    std::vector<Address>& addresses = out[peer.name] = {};
    for (const std::string& text : peer.addresses) {
      if (const auto address = Address::parse(text)) addresses.push_back(*address);
    }
  }
  return out;
}

bool GuestNames::is_needed() const {
  return std::ranges::any_of(engine_.config().wireguard_peers, &config::WireguardPeer::is_guest);
}

void GuestNames::update(const std::vector<Address>& addresses) {
  failure_.reset();
  if (!is_needed()) return server_.reset();
  if (server_ && std::ranges::count(addresses, server_->address()) == 0) server_.reset();
  if (!server_) {
    auto opened = open(addresses);
    if (!opened) {
      failure_ = {opened.error().code, "WireGuard peers get no names: " + opened.error().text,
                  "the node needs its TUN device, and port 53 on its overlay address"};
      return;
    }
    server_ = *std::move(opened);
  }
  server_->names().set(names_of_network(engine_.node()), {});
}

Result<std::unique_ptr<GuestDns>, Error> GuestNames::open(const std::vector<Address>& addresses) {
  if (addresses.empty()) return Fail(Error{Errc::kNoTun, "there is no TUN device", ""});
  const auto is_guest = [this](const Address& address) {
    const node::Session* peer = engine_.node().stock_peers().find_for(address);
    return peer && peer->is_guest();
  };
  return GuestDns::open(engine_.loop(), addresses.front(),
                        engine_.prepared().identity.enrolment.network_name, is_guest);
}

}  // namespace ginnel::runtime
