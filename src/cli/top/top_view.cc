#include "cli/top/top_view.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <numeric>
#include <sstream>

#include "cli/humanize.h"
#include "cli/table.h"
#include "runtime/status/rate_history.h"

namespace ginnel::cli {
namespace {

using Cells = std::vector<std::string>;

std::string top_key(const Json& peer) { return string_at(peer, "id", string_at(peer, "name")); }

// Ignores heartbeat traffic, so that idle peers keep a stable order.
double traffic_of(const Json& peer) {
  const double total =
      number_at(peer, "rx_rate").value_or(0) + number_at(peer, "tx_rate").value_or(0);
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

std::string format_table(const std::vector<Cells>& rows) {
  Table table(rows.front());
  for (std::size_t i = 1; i < rows.size(); ++i) table.add(rows[i]);
  return table.text();
}

bool fits_width(const std::string& text, std::size_t columns) {
  std::istringstream lines(text);
  for (std::string line; std::getline(lines, line);) {
    if (display_width(line) > columns) return false;
  }
  return true;
}

void drop_column(std::vector<Cells>& rows, const std::string& title) {
  const auto index = std::ranges::find(rows.front(), title) - rows.front().begin();
  if (index == std::ssize(rows.front())) return;
  for (Cells& row : rows) row.erase(row.begin() + index);
}

}  // namespace

void TopView::add(Json status) {
  status_ = std::move(status);
  auto before = std::exchange(traffic_, {});
  for (const Json& peer : child(status_, "peers")) {
    auto& rates = traffic_[top_key(peer)] = before[top_key(peer)];
    rates.push_back(traffic_of(peer));
    if (rates.size() > kSamples) rates.pop_front();
  }
}

void TopView::sort_by(char key) {
  if (std::string_view("tnrl").find(key) != std::string_view::npos) order_ = key;
}

double TopView::weight(const Json& peer) const {
  if (order_ == 'n') return 0;
  if (order_ == 'r') return number_at(peer, "rtt").value_or(-1);
  if (order_ == 'l') return loss_of(peer).value_or(-1);
  const auto& rates = traffic_.at(top_key(peer));
  return string_at(peer, "state") == "down" ? -1 : std::accumulate(rates.begin(), rates.end(), 0.0);
}

std::vector<const Json*> TopView::sorted() const {
  std::multimap<std::pair<double, std::string>, const Json*> ranks;
  for (const Json& peer : child(status_, "peers")) {
    ranks.emplace(std::pair(-weight(peer), string_at(peer, "name")), &peer);
  }
  std::vector<const Json*> out;
  for (const auto& [rank, peer] : ranks) out.push_back(peer);
  return out;
}

std::string TopView::summary() const {
  const Json& peers = child(status_, "peers");
  double rx = 0, tx = 0;
  std::size_t online = 0;
  for (const Json& peer : peers) {
    rx += number_at(peer, "rx_rate").value_or(0);
    tx += number_at(peer, "tx_rate").value_or(0);
    if (string_at(peer, "state") == "online") ++online;
  }
  return string_at(child(status_, "self"), "name") + " in " + string_at(status_, "network") +
         " · " + std::to_string(online) + " of " + std::to_string(peers.size()) + " online · in " +
         rate_text(rx) + "bit/s · out " + rate_text(tx) + "bit/s";
}

Cells TopView::cells(const Json& peer, const Style& style) const {
  const Json& path = child(peer, "path");
  const std::string kind = string_at(path, "kind");
  return {or_dash(string_at(peer, "name")),
          state_text(peer, style),
          rate_cell(peer, "rx_rate", style),
          rate_cell(peer, "tx_rate", style),
          colored(trend_text(traffic_.at(top_key(peer))), style, "36"),
          kind == "none" ? "-" : kind,
          rtt_text(peer),
          loss_text(peer),
          repair_text(peer),
          string_at(path, "via", string_at(path, "endpoint", "-"))};
}

std::string TopView::text(const Style& style, const ScreenSize& size) const {
  constexpr std::size_t kOtherLines = 3;  // summary, header and "… and N more"
  Json health = Json::array();
  for (const Json& problem : child(status_, "health")) {
    if (health.size() < size.rows / 6) health.push_back(problem);
  }
  const auto peers = sorted();
  const std::size_t visible_rows = size.rows - std::min(size.rows, kOtherLines + health.size());
  std::vector<Cells> rows{
      {"NAME", "STATE", "RX/s", "TX/s", "TREND", "PATH", "RTT", "LOSS", "REPAIR", "VIA"}};
  for (std::size_t i = 0; i < std::min(visible_rows, peers.size()); ++i)
    rows.push_back(cells(*peers[i], style));
  if (!style.terminal) drop_column(rows, "TREND");
  for (const char* title : {"VIA", "REPAIR", "TREND", "LOSS", "RTT"}) {
    if (!fits_width(format_table(rows), size.columns)) drop_column(rows, title);
  }
  std::string out = colored(summary(), style, "1") + "\n" + format_table(rows);
  if (peers.size() > visible_rows)
    out += "… and " + std::to_string(peers.size() - visible_rows) + " more\n";
  return out + render_health(health, style);
}

}  // namespace ginnel::cli
