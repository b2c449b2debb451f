// Formats the daemon's documents as text. Output depends only on the document and the Style.
#pragma once
#include <string>

#include "local_api/doc/paths.h"

namespace ginnel::cli {

struct Style {
  bool terminal = false;  // use human-readable units
  bool color = false;
  Wall now = {};  // for "2h ago"
};

// Renders /v1/status: network and node summary, peer table and health problems.
std::string render_status(const doc::Status& status, const Style& style);
// One line per health problem.
std::string render_health(const std::vector<doc::Problem>& health, const Style& style);
// The same for the problems that the node `name` has reported.
std::string reported_problems(const std::string& name,
                              const std::optional<std::vector<doc::ReportedProblem>>& health,
                              const Style& style);
// The peer table for a single peer.
std::string render_peer(const doc::Peer& peer, const Style& style);
std::string render_peers(const doc::Peers& peers, const Style& style);
std::string render_hubs(const doc::Hubs& hubs, const Style& style);
// Each of these is one line.
std::string render_name_lookup(const doc::NameLookup& lookup);
std::string render_stale_export(const doc::StaleExport& client);
std::string render_why(const doc::Why& report, const Style& style);
// `pong from bob (10.66.0.3) via punched udp4 198.51.100.7:4164 in 3.1 ms`, without a newline.
std::string render_pong(const doc::Pong& line);

// "direct udp4 198.51.100.7:4164", "relay hub-b udp (symmetric NAT)", "-".
std::string path_text(const PathInfo& path);
// The other cells of a peer's row.
std::string state_text(std::string_view state, const Style& style);
std::string rtt_text(std::optional<Nanoseconds> rtt);
std::string loss_text(const PeerInfo& peer);
std::string repair_text(const RepairInfo& repair);
std::string rate_cell(std::optional<double> rate, const Style& style);
std::string age_cell(std::optional<Wall> time, const Style& style);
std::optional<double> loss_of(const PeerInfo& peer);
// `code` is an SGR parameter, such as "31" for red.
std::string colored(const std::string& text, const Style& style, const char* code);

}  // namespace ginnel::cli
