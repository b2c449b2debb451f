// Retains the channels of rejected peers. Channels belong to a pair of epochs rather than to a
// session, so a peer that is accepted again without restarting still has its half of the state and
// must resume with ours.
#pragma once
#include <ginnel/id.h>

#include <algorithm>
#include <deque>
#include <memory>

#include "node/channels/channels.h"

namespace ginnel::node {

class SuspendedChannels {
 public:
  // Beyond this the oldest entry is evicted, and that peer cannot send messages until it restarts.
  static constexpr std::size_t kMax = 256;

  void put(const Id& id, std::unique_ptr<Channels> channels) {
    if (!channels) return;
    if (entries_.size() >= kMax) entries_.pop_front();
    entries_.emplace_back(id, std::move(channels));
  }
  Channels* find(const Id& id) const {
    const auto it = std::ranges::find(entries_, id, &Entry::first);
    return it == entries_.end() ? nullptr : it->second.get();
  }
  std::unique_ptr<Channels> take(const Id& id, const Channels::Options& epochs) {
    const auto it = std::ranges::find(entries_, id, &Entry::first);
    if (it == entries_.end()) return nullptr;
    std::unique_ptr<Channels> out = std::move(it->second);
    entries_.erase(it);
    const bool epochs_match =
        out->own_epoch() == epochs.own_epoch && out->peer_epoch() == epochs.peer_epoch;
    return epochs_match ? std::move(out) : nullptr;
  }

 private:
  using Entry = std::pair<Id, std::unique_ptr<Channels>>;
  std::deque<Entry> entries_;
};

}  // namespace ginnel::node
