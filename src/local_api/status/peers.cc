#include "local_api/status/peers.h"

#include "io/clock.h"
#include "node/node.h"
#include "node/reporting/status_view.h"

namespace ginnel {

PeerInfo lookup_peer(const node::Node& node, const Id& id) {
  auto info = node.status().peer_info(io::now(), id);
  if (info) return *std::move(info);
  PeerInfo out;
  out.id = id;
  if (id == node.self().id) out.name = node.self().name;
  return out;
}

Result<Id, Error> resolve_remote_peer(const node::Node& node, const std::string& peer) {
  auto id = node.resolve(peer);
  if (!id || *id != node.self().id) return id;
  return Fail(
      Error{Errc::kUsage, peer + " is the local node", "run `ginnel peers` to list other nodes"});
}

doc::NodeRef node_ref(const node::Node& node, const Id& id) {
  const PeerInfo peer = lookup_peer(node, id);
  return {id, peer.name, peer.former_ids};
}

doc::PeerName name_and_address(const PeerInfo& peer) {
  return {peer.id, peer.name, peer.addresses.empty() ? "" : peer.addresses.front()};
}

}  // namespace ginnel
