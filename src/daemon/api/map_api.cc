#include "daemon/api/map_api.h"

#include <set>

#include "io/clock.h"
#include "local_api/status/peers.h"
#include "node/node.h"
#include "node/reporting/link_map.h"
#include "node/reporting/status_view.h"

namespace ginnel::daemon {
namespace {

constexpr Nanoseconds kMapQueryTimeout = 5s;  // without progress

}  // namespace

MapApi::MapApi(runtime::Engine& engine)
    : engine_(engine), alarm_(engine.loop().add_alarm([this] { on_timeout(); })) {}

MapApi::~MapApi() { engine_.loop().remove(alarm_); }

void MapApi::query(const local_api::Responder& responder) {
  const auto queried_hub = engine_.node().link_map().request();
  if (!queried_hub) return responder.fail(queried_hub.error());
  queried_hub_ = *queried_hub;
  queried_at_ = io::now();
  waiting_.push_back(responder);
  engine_.loop().set(alarm_, io::now() + kMapQueryTimeout);
}

void MapApi::handle(const node::Event& event) {
  const auto* known = std::get_if<node::LinksReceived>(&event);
  if (known == nullptr || waiting_.empty()) return;
  const std::string document =
      doc::encode(map_document(engine_.node(), io::now(), queried_hub_, known->links));
  for (const auto& responder : std::exchange(waiting_, {})) responder.ok(document);
  engine_.loop().set(alarm_, std::nullopt);
}

void MapApi::on_timeout() {
  const Instant deadline =
      engine_.node().sessions().silent_since(queried_hub_, queried_at_) + kMapQueryTimeout;
  if (io::now() < deadline) return engine_.loop().set(alarm_, deadline);
  const std::string hub = lookup_peer(engine_.node(), queried_hub_).name;
  const Error error{Errc::kTimeout, "hub " + hub + " did not respond to the link map query",
                    "run `ginnel map` on a hub"};
  for (const auto& responder : std::exchange(waiting_, {})) responder.fail(error);
}

doc::LinkMap map_document(const node::Node& node, Instant now, const Id& hub,
                          const wire::Links& links) {
  std::set<Id> all{node.self().id};
  // In a truncated map, a node would only seem to have no links.
  if (!links.truncated) {
    for (const PeerInfo& peer : node.status().snapshot(now).peers) {
      if (!peer.id.is_nil() && peer.state == PeerState::kOnline) all.insert(peer.id);
    }
  }
  doc::LinkMap out{.reported_by = node_ref(node, hub), .has_more = links.truncated};
  for (const wire::NodeLinks& from : links.nodes) {
    all.insert(from.node);
    for (const wire::LinkReport& link : from.links) {
      all.insert(link.peer);
      out.links.push_back({.from = from.node,
                           .to = link.peer,
                           .path = link.path,
                           .rtt = std::chrono::microseconds(link.rtt_us),
                           .loss = link.loss_per_65536 / 65536.0});
    }
  }
  for (const Id& id : all) out.nodes.push_back({node_ref(node, id), id.is_hub()});
  return out;
}

}  // namespace ginnel::daemon
