#include "runtime/status/responses.h"

#include <nlohmann/json.hpp>

#include "io/clock.h"
#include "runtime/config/ports.h"
#include "runtime/local_api/json_util.h"
#include "runtime/status/disk_tag.h"
#include "runtime/status/election_status.h"

namespace ginnel {

using nlohmann::json;

DaemonInfo engine_info(const runtime::Engine& engine, Instant started,
                       const RecentWarnings& warnings, const TrafficRates& rates) {
  DaemonInfo out;
  out.version = GINNEL_VERSION;
  out.uptime_seconds = std::chrono::duration<double>(io::now() - started).count();
  out.listen = engine.local().text();
  out.port_mapping = engine.port_mapping();
  out.warnings = warnings.active(io::now());
  if (const auto& disk = engine.disk_error())
    out.warnings.push_back({node::Notice::Level::kError, "E_DISK", "cannot " + disk->text});
  if (const auto closed = engine.node().access().recovery().problem())
    out.warnings.push_back(*closed);
  out.full_disks = DiskFullTag::problems(engine.node());
  out.lacks_public_address = config::is_missing_public_address(engine.config());
  out.rates = &rates;
  out.hub = engine.config().hub.has_value();
  return out;
}

json status_response(const node::Node& node, const DaemonInfo& info) {
  json out = status_json(node.status().snapshot(io::now()), info);
  out["routes"] = json::array();
  out["exit"] = nullptr;
  add_election_status(node, out);
  return out;
}

json peers_response(const node::Node& node, const TrafficRates& rates) {
  json rows = json::array();
  for (const PeerInfo& peer : node.status().snapshot(io::now()).peers)
    rows.push_back(peer_json(peer, rates.rate_for(peer)));
  return {{"v", 1}, {"peers", sorted_by(std::move(rows), "name")}};
}

json hubs_response(const node::Node& node) {
  json rows = json::array();
  for (const auto& hub : node.status().snapshot(io::now()).hubs) rows.push_back(hub_json(hub));
  json out{{"v", 1}, {"hubs", sorted_by(std::move(rows), "name")}, {"full_disks", json::array()}};
  for (const Error& full : DiskFullTag::problems(node)) out["full_disks"].push_back(full.text);
  add_election_status(node, out);
  return out;
}

}  // namespace ginnel
