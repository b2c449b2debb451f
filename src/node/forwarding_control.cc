#include "node/forwarding_control.h"

namespace ginnel::node {

void ForwardingControl::take(Instant now, const forward::ToControl& told) {
  using Told = forward::ToControl::Kind;
  switch (told.kind) {
    case Told::kDatagram:
      return node_.handle_datagram(now, told.from.path, told.from.endpoint, told.bytes);
    case Told::kUnknownIndex:
      // Either the key pair is gone, or the packet came before the table with its index. That table
      // may be published by now. So the packet goes back to the plane after the next table, and the
      // thread that opens all packets of this pair opens it too.
      if (node_.knows_index(told.index) && early_.size() < kEarlyMax) {
        early_.push_back({told, to_vector(told.bytes)});
      }
      return;
    case Told::kFrames: return node_.handle_opened(now, told.at, told.index, told.from, told.bytes);
    case Told::kFacts:
      return node_.handle_data_facts(
          now, told.index,
          {told.confirmed, told.is_new_source ? std::optional(told.from) : std::nullopt});
    case Told::kRelayed:
      return node_.relay_on({.path = told.from.path, .to = told.from.endpoint}, told.bytes);
    case Told::kAdvice: return node_.hub().advise(now, told.advice);
  }
}

bool ForwardingControl::handle(Event& event) {
  if (std::holds_alternative<ForwardingChanged>(event)) {
    changed_ = true;
  } else if (auto* done = std::get_if<KeyPairDone>(&event)) {
    done_.push_back(std::move(done->key_pair));
    changed_ = true;
  } else if (const auto* relay = std::get_if<RelayChanged>(&event)) {
    relay_changes_.push_back(relay->change);
  } else {
    return false;
  }
  return true;
}

}  // namespace ginnel::node
