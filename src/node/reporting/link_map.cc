#include "node/reporting/link_map.h"

#include <algorithm>

#include "base/problem_ids.h"
#include "node/hub/registrar.h"
#include "proto/wire/signing.h"

namespace ginnel::node {

using wire::ControlType;

Result<Id, Error> LinkMap::request() {
  if (registrar_) {
    emit(LinksReceived{collect_links()});
    return self_.id;
  }
  for (const auto& [handle, hub] : sessions_.hubs()) {
    if (!hub->is_to_online_hub() || !hub->id || !hub->has_streams()) continue;
    if (!sessions_.send_control(*hub, ControlType::kLinksRequest, {})) continue;
    pending_hub_ = hub->id;
    return *hub->id;
  }
  return Fail(Error{Errc::kHubUnreachable, "cannot fetch the link map: no hub is reachable",
                    hints::kListHubs});
}

void LinkMap::handle_request(Instant now, Session& session) {
  const ByteVector body = wire::to_bytes(collect_links());
  work_.charge(now, *session.id, WorkClass::kBulk,
               work_cost::entries(registrar_->registered_count()) + work_cost::parsed(body.size()));
  sessions_.send_control(session, ControlType::kLinks, body);
}

void LinkMap::handle_response(const Session& session, ConstBytes body) {
  auto links = out_.parsed(wire::parse<wire::Links>(body));
  if (!links || pending_hub_ != session.id) return;
  pending_hub_.reset();
  emit(LinksReceived{*std::move(links)});
}

// If both ends report a link, uses the report from the smaller Id.
wire::Links LinkMap::collect_links() const {
  const auto& entries = registrar_->registered();
  const auto is_reported_by = [&](const Id& node, const Id& other) {
    const auto entry = entries.find(node);
    return entry != entries.end() &&
           std::ranges::count(entry->second.links, other, &wire::LinkReport::peer) > 0;
  };
  wire::Links out;
  std::size_t remaining = wire::Links::kBytesMax - 1;
  for (const auto& [id, entry] : entries) {
    wire::NodeLinks node{id, {}};
    for (const wire::LinkReport& link : entry.links) {
      if (id < link.peer || !is_reported_by(link.peer, id)) node.links.push_back(link);
    }
    if (node.links.empty()) continue;
    if (node.bytes() > remaining) {
      out.truncated = true;
      break;
    }
    remaining -= node.bytes();
    out.nodes.push_back(std::move(node));
  }
  return out;
}

}  // namespace ginnel::node
