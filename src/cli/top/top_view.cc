#include "cli/top/top_view.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <numeric>
#include <sstream>

#include "cli/render/humanize.h"
#include "cli/render/table.h"
#include "local_api/status/rate_history.h"

namespace ginnel::cli {
namespace {

std::string top_key(const doc::Peer& peer) { return peer.id.is_nil() ? peer.name : peer.id.text(); }

// Ignores heartbeat traffic, so that idle peers keep a stable order.
double traffic_of(const doc::Peer& peer) {
  const double total = peer.rx_rate.value_or(0) + peer.tx_rate.value_or(0);
  return total < RateHistory::kIdleRate ? 0 : total;
}

std::string trend_text(const std::deque<double>& rates) {
  constexpr std::array kBars = {"▁", "▂", "▃", "▄", "▅", "▆", "▇", "█"};
  const double peak = std::max(std::ranges::max(rates), 1.0);
  std::string out(TopView::kSamples - rates.size(), ' ');
  for (const double rate : rates) {
    out += kBars[static_cast<std::size_t>(std::ceil(rate / peak * (kBars.size() - 1)))];
  }
  return out;
}

bool fits_width(const std::string& text, std::size_t columns) {
  std::istringstream lines(text);
  for (std::string line; std::getline(lines, line);) {
    if (display_width(line) > columns) return false;
  }
  return true;
}

}  // namespace

void TopView::add(doc::Status status) {
  status_ = std::move(status);
  auto before = std::exchange(traffic_, {});
  for (const doc::Peer& peer : status_.peers) {
    auto& rates = traffic_[top_key(peer)] = before[top_key(peer)];
    rates.push_back(traffic_of(peer));
    if (rates.size() > kSamples) rates.pop_front();
  }
}

void TopView::sort_by(char key) {
  if (std::string_view("tnrl").contains(key)) order_ = key;
}

double TopView::weight(const doc::Peer& peer) const {
  if (order_ == 'n') return 0;
  if (order_ == 'r') return to_seconds(peer.path.rtt.value_or(-1s));
  if (order_ == 'l') return loss_of(peer).value_or(-1);
  const auto& rates = traffic_.at(top_key(peer));
  return peer.state == PeerState::kDown ? -1 : std::accumulate(rates.begin(), rates.end(), 0.0);
}

std::vector<const doc::Peer*> TopView::sorted() const {
  std::multimap<std::pair<double, std::string>, const doc::Peer*> ranks;
  for (const doc::Peer& peer : status_.peers) {
    ranks.emplace(std::pair(-weight(peer), peer.name), &peer);
  }
  std::vector<const doc::Peer*> out;
  for (const auto& [rank, peer] : ranks) out.push_back(peer);
  return out;
}

std::string TopView::summary() const {
  const std::vector<doc::Peer>& peers = status_.peers;
  doc::Omitted omitted = status_.omitted.value_or(doc::Omitted());
  double rx = omitted.rx_rate, tx = omitted.tx_rate;
  std::size_t online = omitted.states["online"];
  for (const doc::Peer& peer : peers) {
    rx += peer.rx_rate.value_or(0);
    tx += peer.tx_rate.value_or(0);
    if (peer.state == PeerState::kOnline) ++online;
  }
  return status_.self.name + " in " + status_.network + " · " + std::to_string(online) + " of " +
         std::to_string(peers.size() + omitted.count) + " online · in " + rate_text(rx) +
         "bit/s · out " + rate_text(tx) + "bit/s";
}

std::vector<std::string> TopView::cells(const doc::Peer& peer, const Style& style) const {
  const PathInfo& path = peer.path;
  return {or_dash(peer.name),
          state_text(peer_state_name(peer.state), style),
          rate_cell(peer.rx_rate, style),
          rate_cell(peer.tx_rate, style),
          colored(trend_text(traffic_.at(top_key(peer))), style, "36"),
          path.kind == PathKind::kNone ? "-" : std::string(path_kind_name(path.kind)),
          rtt_text(peer.path.rtt),
          loss_text(peer),
          repair_text(peer.repair),
          or_dash(path.via.empty() ? path.endpoint : path.via)};
}

std::string TopView::text(const Style& style, const ScreenSize& size) const {
  constexpr std::size_t kOtherLines = 3;  // summary, header and "… and N more"
  std::vector<doc::Problem> health = status_.health;
  health.resize(std::min(health.size(), size.rows / 6));
  const auto peers = sorted();
  const std::size_t visible_rows = size.rows - std::min(size.rows, kOtherLines + health.size());
  Table table({"NAME", "STATE", "RX/s", "TX/s", "TREND", "PATH", "RTT", "LOSS", "REPAIR", "VIA"});
  for (std::size_t i = 0; i < std::min(visible_rows, peers.size()); ++i)
    table.add(cells(*peers[i], style));
  if (!style.terminal) table.remove_column("TREND");
  for (const char* title : {"VIA", "REPAIR", "TREND", "LOSS", "RTT"}) {
    if (!fits_width(table.text(), size.columns)) table.remove_column(title);
  }
  std::string out = colored(summary(), style, "1") + "\n" + table.text();
  const std::size_t more = peers.size() - std::min(visible_rows, peers.size()) +
                           (status_.omitted ? status_.omitted->count : 0);
  if (more > 0) out += "… and " + std::to_string(more) + " more\n";
  return out + render_health(health, style);
}

}  // namespace ginnel::cli
