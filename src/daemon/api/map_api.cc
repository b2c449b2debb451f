#include "daemon/api/map_api.h"

#include <set>

#include "daemon/daemon.h"
#include "io/clock.h"
#include "runtime/local_api/json_util.h"
#include "runtime/status/peers.h"

namespace ginnel::daemon {
namespace {

constexpr Nanoseconds kMapQueryTimeout = 5s;

}  // namespace

MapApi::MapApi(Daemon& daemon)
    : daemon_(daemon), alarm_(daemon.loop().add_alarm([this] { on_timeout(); })) {}

MapApi::~MapApi() { daemon_.loop().remove(alarm_); }

void MapApi::query(const local_api::Responder& responder) {
  const auto queried_hub = daemon_.node().link_map().request();
  if (!queried_hub) return responder.fail(queried_hub.error());
  queried_hub_ = *queried_hub;
  waiting_.push_back(responder);
  daemon_.loop().set(alarm_, io::now() + kMapQueryTimeout);
}

void MapApi::handle(const node::Event& event) {
  const auto* known = std::get_if<node::LinksReceived>(&event);
  if (known == nullptr || waiting_.empty()) return;
  const std::string document =
      dump(map_json(daemon_.node(), io::now(), queried_hub_, known->links));
  for (const auto& responder : std::exchange(waiting_, {})) responder.ok(document);
  daemon_.loop().set(alarm_, std::nullopt);
}

void MapApi::on_timeout() {
  const std::string hub = lookup_peer(daemon_.node(), queried_hub_).name;
  const Error error{Errc::kTimeout, "hub " + hub + " did not respond to the link map query",
                    "run `ginnel map` on a hub"};
  for (const auto& responder : std::exchange(waiting_, {})) responder.fail(error);
}

nlohmann::json map_json(const node::Node& node, Instant now, const Id& hub,
                        const wire::Links& links) {
  std::set<Id> all{node.self().id};
  for (const PeerInfo& peer : node.status().snapshot(now).peers) {
    if (!peer.id.is_nil() && peer.state == PeerState::kOnline) all.insert(peer.id);
  }
  nlohmann::json rows = nlohmann::json::array();
  for (const wire::NodeLinks& from : links.nodes) {
    all.insert(from.node);
    for (const wire::LinkReport& link : from.links) {
      all.insert(link.peer);
      rows.push_back(
          {{"from", from.node.text()},
           {"to", link.peer.text()},
           {"path", path_kind_name(link.path)},
           {"rtt", link.rtt_us == 0 ? nlohmann::json() : nlohmann::json(link.rtt_us / 1e6)},
           {"loss", link.loss_per_65536 / 65536.0}});
    }
  }
  nlohmann::json nodes = nlohmann::json::array();
  for (const Id& id : all) {
    nodes.push_back(sender_json(node, id));
    nodes.back()["hub"] = id.is_hub();
  }
  return {{"v", 1},
          {"said_by", sender_json(node, hub)},
          {"nodes", std::move(nodes)},
          {"links", std::move(rows)},
          {"has_more", links.truncated}};
}

}  // namespace ginnel::daemon
