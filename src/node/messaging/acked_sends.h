// Tracks in-flight acknowledged sends and requests by message ID, with deadlines and a per-peer
// quota.
//
// Sans-I/O; runs on the node thread.
#pragma once
#include <ginnel/id.h>

#include <set>

#include "base/per_peer_quota.h"
#include "base/timers.h"
#include "node/messaging/channels/kcp_send_stream.h"

namespace ginnel::node {

// Maximum number of acknowledged sends in flight. Further sends fail.
inline constexpr std::size_t kAckedSendsMax = 16'384;
// Prevents an unresponsive peer from starving the others.
inline constexpr std::size_t kAckedSendsPerPeerMax = kAckedSendsMax / 4;

struct AckedSend {
  std::uint64_t call = 0;
  std::string peer_text;
  std::optional<Id> peer;   // set once queued on a channel
  KcpStreamKey kcp_stream;  // of kind kMessages or kRequests
  bool is_request() const { return kcp_stream.kind == KcpStreamKind::kRequests; }
  bool no_subscriber = false;  // reported by the receiver
  Instant deadline;
};

class AckedSends {
 public:
  // Keyed by the name the caller used, since the peer may not be resolved yet.
  bool has_capacity(std::string_view peer_text) const { return quota_.has_capacity(peer_text); }
  bool is_within_peer_quota(std::string_view peer_text) const {
    return quota_.within_owner_limit(peer_text);
  }
  std::size_t count_to(std::string_view peer_text) const { return quota_.usage(peer_text); }
  void add(std::uint64_t id, AckedSend send) {
    quota_.add(send.peer_text);
    deadlines_.set(id, send.deadline);
    by_call_.emplace(send.call, id);
    sends_.emplace(id, std::move(send));
  }
  AckedSend* find(std::uint64_t id) {
    const auto it = sends_.find(id);
    return it == sends_.end() ? nullptr : &it->second;
  }
  std::optional<AckedSend> take(std::uint64_t id) {
    auto entry = sends_.extract(id);
    if (entry.empty()) return std::nullopt;
    by_call_.erase({entry.mapped().call, id});
    deadlines_.stop(id);
    quota_.remove(entry.mapped().peer_text);
    return std::move(entry.mapped());
  }
  std::vector<std::uint64_t> ids_of(std::uint64_t call) const {
    std::vector<std::uint64_t> out;
    for (auto it = by_call_.lower_bound({call, 0}); it != by_call_.end() && it->first == call; ++it)
      out.push_back(it->second);
    return out;
  }
  std::vector<std::uint64_t> ids_where(const auto& predicate) const {
    std::vector<std::uint64_t> out;
    for (const auto& [id, send] : sends_) {
      if (predicate(id, send)) out.push_back(id);
    }
    return out;
  }
  // Returns each expired ID once. Its entry remains until take().
  std::optional<std::uint64_t> take_expired(Instant now) { return deadlines_.take_expired(now); }
  std::optional<Instant> next_timeout() const { return deadlines_.next(); }

 private:
  std::map<std::uint64_t, AckedSend> sends_;
  std::set<std::pair<std::uint64_t, std::uint64_t>> by_call_;  // call, message ID
  DeadlineQueue<std::uint64_t> deadlines_;
  PerPeerQuota<std::string> quota_{{.total = kAckedSendsMax, .per_owner = kAckedSendsPerPeerMax}};
};

}  // namespace ginnel::node
