#include "runtime/status/peers.h"

#include <nlohmann/json.hpp>

#include "io/clock.h"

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

nlohmann::json sender_json(const node::Node& node, const Id& id) {
  const PeerInfo peer = lookup_peer(node, id);
  nlohmann::json out{{"id", id.text()}, {"name", peer.name}};
  for (const Id& former : peer.former_ids) out["former_ids"].push_back(former.text());
  return out;
}

nlohmann::json peer_name_json(const PeerInfo& peer) {
  return {{"id", peer.id.text()},
          {"name", peer.name},
          {"address",
           peer.addresses.empty() ? nlohmann::json() : nlohmann::json(peer.addresses.front())}};
}

}  // namespace ginnel
