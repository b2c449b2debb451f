#include "cli/render_bench.h"

#include "cli/humanize.h"
#include "cli/render.h"
#include "cli/table.h"

namespace ginnel::cli {
namespace {

// The smallest speedup that exceeds run-to-run noise.
constexpr double kSignificantGain = 1.2;
constexpr double kMeasurableRttMax = 1;  // seconds; higher RTTs need more than a 30 s run
constexpr double kLossBeyondRepair = 0.2;
constexpr double kClearGain = 4;  // a speedup too large to be a slow start artifact

bool is_loss_known(const Json& direction) {
  const std::string decision = string_at(direction, "decision");
  return decision != "too_few_packets" && decision != "by_tcp";
}

std::string rate_cell(const Json& direction, std::string_view key) {
  const auto rate = number_at(direction, key);
  return rate ? rate_text(*rate) + "bit/s" : "-";
}

std::string explain_decision(const Json& direction, const std::string& sender, bool is_too_short) {
  const std::string decision = string_at(direction, "decision");
  const double loss = number_at(direction, "loss").value_or(0);
  const double rate = number_at(direction, "rate").value_or(0);
  const double repaired_rate = number_at(direction, "repaired_rate").value_or(rate);
  const bool has_gained = repaired_rate >= kSignificantGain * rate;
  if (decision == "by_tcp") return "the path uses TCP, which hides link loss and is not repaired";
  if (!is_loss_known(direction)) return "too few packets were sent to measure loss";
  if (is_too_short && loss > kLossBeyondRepair && decision != "switched_off")
    return "loss is high, but may be caused by slow start overflowing a queue";
  if (decision == "repaired" && loss > kLossBeyondRepair) {
    return "repair is on, but loss is too high to reach full speed. Check the link itself";
  }
  if (decision == "repaired" && is_too_short && repaired_rate < kClearGain * rate)
    return "repair is on because of packet loss; the run was too brief to measure the gain";
  if (decision == "repaired" && !has_gained) {
    if (loss < kNegligibleLoss) {
      return "the link itself is loss-free, but the transfer overflowed its queue. Repair stays on "
             "for a while and paces traffic to the link rate";
    }
    if (kSignificantGain * repaired_rate <= rate) {
      return "repair is on, but this transfer was slower with it. Short runs vary, so retry with a "
             "higher --seconds. TCP BBR does not need repair; CUBIC and small messages benefit";
    }
    return "repair is on, but this transfer was as fast without it, which is typical for TCP BBR. "
           "CUBIC on high-RTT paths benefits most, and small messages see lower latency";
  }
  if (decision == "repaired") {
    return "repair is on. TCP treats loss as congestion and slows down, so lost packets are "
           "retransmitted before it notices";
  }
  if (decision == "nothing_lost") return "repair is off because there is no loss";
  if (decision == "switched_off") {
    return "repair is disabled by link.repair in ginnel.toml on " + sender +
           ". If the transfer saturated the path, LOST includes queue drops";
  }
  if (loss > kOutageLoss) {
    return "loss above 40% is treated as an outage and does not trigger repair. Check the link "
           "itself";
  }
  return "repair is off because the loss is too low to affect TCP";
}

void add_direction(Table& table, const std::string& name, const Json& direction) {
  table.add(
      {name,
       is_loss_known(direction) ? percent_text(number_at(direction, "loss").value_or(0)) : "?",
       rate_cell(direction, "rate"), rate_cell(direction, "repaired_rate")});
}

}  // namespace

std::string render_bench(const Json& results) {
  const Json& path = child(results, "path");
  const Json &to = child(results, "to"), &from = child(results, "from");
  const std::string name = string_at(child(results, "peer"), "name");
  Table table({"", "LOST", "WITHOUT REPAIR", "WITH REPAIR"});
  add_direction(table, "to " + name, to);
  add_direction(table, "from " + name, from);
  const auto rtt = number_at(results, "rtt");
  std::string out = name + "  " + path_text(path) +
                    (rtt ? "  RTT " + milliseconds_text(*rtt) : "") + "\n" + table.text();
  if (string_at(results, "by") == "stream") {
    out +=
        "Measured over ginnel streams because TCP through the tunnel failed: a node has no TUN "
        "device, the ACL does not allow \"*\", or loss is too high.\n";
  }
  const bool is_too_short = child(results, "too_short") == true;
  const std::string upload_verdict = explain_decision(to, "this node", is_too_short);
  const std::string download_verdict = explain_decision(from, name, is_too_short);
  if (upload_verdict == download_verdict) {
    out += "Both directions: " + upload_verdict + ".\n";
  } else {
    out +=
        "To " + name + ": " + upload_verdict + ".\nFrom " + name + ": " + download_verdict + ".\n";
  }
  if (is_too_short) {
    out +=
        "The run was too short for this RTT; actual throughput may be higher and loss lower.  -> ";
    out += rtt > kMeasurableRttMax ? "ginnel send, with a large file\n"
                                   : "ginnel bench " + name + " --seconds 30\n";
  }
  if (const auto rate = number_at(results, "relay_rate")) {
    out += "The relay limits this node to " + rate_text(*rate) +
           "bit/s (hub.relay_rate or relay.rate).\n";
  } else if (string_at(path, "kind").starts_with("relay-")) {
    out +=
        "Traffic is relayed, which may be slower than a direct path.  -> ginnel why " + name + "\n";
  }
  return out;
}

}  // namespace ginnel::cli
