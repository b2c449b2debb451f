// Builds the status documents from a node's snapshot.
#pragma once
#include <map>
#include <string>
#include <vector>

#include "io/interface_counters.h"
#include "local_api/doc/status.h"
#include "local_api/http/page.h"
#include "local_api/status/traffic_rates.h"
#include "node/core/events.h"
#include "node/core/snapshot.h"
#include "proto/path/uplink.h"
#include "runtime/portmap/report.h"

namespace ginnel {

struct DaemonInfo {
  std::string version;
  double uptime_seconds = 0;
  std::string listen;  // "ADDR:PORT"
  portmap::Report port_mapping;
  std::vector<path::UplinkStatus> uplinks;
  std::map<std::string, std::string> unused_uplinks;  // the reason, by name
  std::map<std::string, io::InterfaceCounters> interface_counters;
  std::string web_ui_url;  // empty if disabled
  bool tun = false;
  std::optional<Error> tun_error;  // set if a wanted TUN device is unavailable
  // Address ranges, short names and ports that are already in use on this host.
  std::vector<Error> conflicts;
  std::vector<Error> route_problems;  // includes WireGuard client problems
  std::vector<Error> forwarding_problems;
  std::map<Prefix, Error> broken_routes;  // also listed in shared_problems
  // Those whose subject may be something else than this node, so that others can report it too.
  std::vector<doc::Problem> shared_problems;
  std::optional<Error> names_error;  // set if members' names do not resolve on this host
  std::size_t mtu = 0;
  bool hub = false;
  bool lacks_public_address = false;   // hub with no address to put in tokens
  std::vector<node::Notice> warnings;  // recent only
  const TrafficRates* rates = nullptr;
};

// The rows are sorted by name, unless `page` asks for hubs and the busiest peers first.
doc::Peers peer_rows(std::vector<PeerInfo> peers, const TrafficRates& rates,
                     const local_api::Page& page = {});
std::vector<doc::Hub> hub_rows(const std::vector<node::HubStatus>& hubs);
doc::Status status_document(node::StatusSnapshot status, const DaemonInfo& info,
                            const local_api::Page& page = {});

}  // namespace ginnel
