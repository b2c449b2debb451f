#include "node/forwarding_control.h"

namespace ginnel::node {

void ForwardingControl::handle_reports(Instant now, std::span<const dataplane::RxEvent> reports) {
  while (!reports.empty()) {
    std::size_t frames = 0;
    while (frames < reports.size() && reports[frames].kind == dataplane::RxEvent::Kind::kFrames)
      ++frames;
    if (frames > 0) node_.handle_decrypted(now, reports.first(frames));
    if (frames == reports.size()) return;
    handle_report(now, reports[frames]);
    reports = reports.subspan(frames + 1);
  }
}

void ForwardingControl::handle_report(Instant now, const dataplane::RxEvent& report) {
  using Kind = dataplane::RxEvent::Kind;
  switch (report.kind) {
    case Kind::kDatagram:
      return node_.handle_datagram(now, report.from.path, report.from.endpoint, report.bytes,
                                   report.local);
    case Kind::kUnknownIndex:
      // Either the key pair is gone or the packet arrived before the table update. In the latter
      // case, reinject the packet after the next publish.
      if (!node_.has_receiver_index(report.index))
        return node_.count_drop(DropReason::kUnknownSession);
      if (early_.size() >= kEarlyPacketsMax) return node_.count_drop(DropReason::kSessionQueue);
      early_.push_back({report, to_vector(report.bytes)});
      return;
    case Kind::kFrames: return node_.handle_decrypted(now, {&report, 1});
    case Kind::kSessionUpdate:
      return node_.handle_receive_report(
          now, report.index,
          {report.confirmed, report.is_new_source ? std::optional(report.from) : std::nullopt},
          report.local);
    case Kind::kRelayed:
      return node_.send_relayed({.path = report.from.path, .to = report.from.endpoint},
                                report.bytes);
    case Kind::kAdvice: return node_.relay_server().send_rate_advice(now, report.advice);
  }
}

bool ForwardingControl::handle(Event& event) {
  if (std::holds_alternative<ForwardingChanged>(event)) {
    changed_ = true;
  } else if (auto* done = std::get_if<KeyPairReleased>(&event)) {
    released_key_pairs_.push_back(std::move(done->key_pair));
    changed_ = true;
  } else if (const auto* relay = std::get_if<RelayChanged>(&event)) {
    relay_changes_.push_back(relay->change);
  } else {
    return false;
  }
  return true;
}

}  // namespace ginnel::node
