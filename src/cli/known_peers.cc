#include "cli/known_peers.h"

#include "base/peer_spec.h"

namespace ginnel::cli {
namespace {

PeerInfo peer_identity(const Json& entry) {
  PeerInfo out;
  out.id = Id::parse(string_at(entry, "id")).value_or(Id());
  out.name = string_at(entry, "name");
  for (const Json& address : child(entry, "addresses"))
    if (address.is_string()) out.addresses.push_back(address.get<std::string>());
  return out;
}

}  // namespace

std::vector<const Json*> find_peers(const Json& document, std::string_view name) {
  const PeerSpec selector = PeerSpec::parse(name, string_at(document, "network"));
  std::vector<const Json*> out;
  for (const Json& peer : child(document, "peers")) {
    if (selector.matches(peer_identity(peer))) out.push_back(&peer);
  }
  return out;
}

const Json* find_peer(const Json& document, std::string_view name) {
  const std::vector<const Json*> matches = find_peers(document, name);
  return matches.empty() ? nullptr : matches.front();
}

bool is_known_peer(local_api::Client& client, std::string_view name) {
  const auto response = client.call({"GET", "/v1/peers"});
  return response && find_peer(parse_document(*response), name) != nullptr;
}

}  // namespace ginnel::cli
