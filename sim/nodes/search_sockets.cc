#include "sim/nodes/search_sockets.h"

#include <algorithm>

#include "proto/stun/wire.h"

namespace ginnel::sim {

void SearchSockets::execute(const node::SocketCommand& command, Machine& machine,
                            SendBatch& batch) {
  if (const auto* datagram = std::get_if<port_search::Datagram>(&command)) {
    send(*datagram, machine, batch);
  } else if (const auto* keep = std::get_if<node::KeepSocket>(&command)) {
    if (const auto kept = searching_.extract(keep->flow.socket))
      punched_[keep->flow.remote] = kept.mapped();
  } else if (const auto* close = std::get_if<node::ClosePunchedSocket>(&command)) {
    if (const auto closed = punched_.extract(close->remote)) machine.close(closed.mapped());
  } else if (std::holds_alternative<node::OpenTrialSocket>(command)) {
    machine.bind(punched_[node::kTrialSocketKey] = PathId(next_path_++), Machine::kAnyPort);
  } else if (const auto* trial = std::get_if<node::KeepTrialSocket>(&command)) {
    if (const auto kept = punched_.extract(node::kTrialSocketKey))
      punched_[trial->remote] = kept.mapped();
  } else {
    for (const auto& [index, path] : searching_) machine.close(path);
    searching_.clear();
  }
}

void SearchSockets::send(const port_search::Datagram& datagram, Machine& machine,
                         SendBatch& batch) {
  const auto [socket, is_new] = searching_.emplace(datagram.flow.socket, PathId(next_path_));
  if (is_new) machine.bind(PathId(next_path_++), Machine::kAnyPort);
  const Bytes slot = batch.slot();
  if (slot.empty()) return;
  std::ranges::copy(datagram.bytes, slot.begin());
  batch.commit({.path = socket->second,
                .to = datagram.flow.remote,
                .source = datagram.source,
                .size = datagram.bytes.size(),
                .ttl = datagram.ttl});
}

std::optional<std::size_t> SearchSockets::index_of(PathId path) const {
  for (const auto& [index, bound] : searching_) {
    if (bound == path) return index;
  }
  return std::nullopt;
}

PathId SearchSockets::outbound(const Transmit& transmit, ConstBytes datagram) const {
  const bool is_trial = transmit.path == node::kTrialSocket;
  if (!is_trial && (transmit.path != kSocket || stun::is_stun(datagram, stun::Accept::kWithCookie)))
    return transmit.path;
  const auto found = punched_.find(is_trial ? node::kTrialSocketKey : transmit.to);
  return found != punched_.end() ? found->second : transmit.path;
}

}  // namespace ginnel::sim
