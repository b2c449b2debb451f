// Limits a node's byte streams, and shares them among peers and channels.
#pragma once
#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>

#include <ginnel/id.h>

#include "base/fair_share.h"
#include "base/per_peer_quota.h"

namespace ginnel::node {

// An idle stream needs a few kilobytes, but its peer can fill its smallest buffers in every layer,
// which takes up to about 200 kB. Streams should then still leave half of the memory free. The
// upper bound lets the resets of all streams fit into the control window at once.
constexpr std::size_t streams_for_memory(std::uint64_t memory_bytes) {
  constexpr std::uint64_t kBytesPerStream = 384 << 10;
  return static_cast<std::size_t>(
      std::clamp<std::uint64_t>(memory_bytes / kBytesPerStream, 256, 32'768));
}

class StreamQuota {
 public:
  bool has_capacity(std::size_t limit, const Id& peer, const std::string& channel) const {
    const ShareUsage share{.of_peer_on_port = usage(peer, channel),
                           .of_peer = by_peer_.usage(peer),
                           .of_port = by_channel_.usage(channel)};
    return by_peer_.total_usage() + left_for_others(share) < limit;
  }
  void add(const Id& peer, const std::string& channel) {
    by_both_.add({peer, channel});
    by_peer_.add(peer);
    by_channel_.add(channel);
  }
  void remove(const Id& peer, const std::string& channel) {
    by_both_.remove({peer, channel});
    by_peer_.remove(peer);
    by_channel_.remove(channel);
  }
  std::size_t usage(const Id& peer, const std::string& channel) const {
    return by_both_.usage(std::pair(peer, channel));
  }

 private:
  PerPeerQuota<std::pair<Id, std::string>> by_both_{{.total = SIZE_MAX, .per_owner = SIZE_MAX}};
  PerPeerQuota<Id> by_peer_{{.total = SIZE_MAX, .per_owner = SIZE_MAX}};
  PerPeerQuota<std::string> by_channel_{{.total = SIZE_MAX, .per_owner = SIZE_MAX}};
};

}  // namespace ginnel::node
