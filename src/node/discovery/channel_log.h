// The channel sets that a hub has received from their owners, in the order of their last change.
// Each follower has a cursor, which lasts as long as its control stream: for one incarnation of
// both nodes, and across outages.
#pragma once
#include <functional>

#include "base/token_bucket.h"
#include "node/core/component.h"
#include "node/hub_server/peer_table.h"
#include "proto/wire/channel_list.h"

namespace ginnel::node {

// Sets wait, and are coalesced, while this much is outstanding on the control stream. It is less
// than the peer table's limit, so that the table goes first.
inline constexpr std::size_t kChannelBacklogBytes = std::size_t{16} << 10;

class ChannelLog : Component {
 public:
  enum class Completeness : std::uint8_t { kWaiting, kPartial, kComplete };

  ChannelLog(const NodeContext& node, const PeerTable& peers) : Component(node), peers_(peers) {}

  // Takes effect with publish().
  void set(const Id& owner, SharedBytes channels);
  bool contains(const Id& owner) const { return entries_.contains(owner); }
  // Logs the changes and wakes the followers. Followers skip the sets of the owners for which
  // `is_absent` returns true. Returns the time at which a rate-limited change is due.
  std::optional<Instant> publish(Instant now, Completeness completeness,
                                 const std::function<bool(const Id&)>& is_absent);

  void handle_sync(const Session& session, const wire::ChannelSync& sync);
  // Queues messages while the control stream has buffer space.
  void pump(Session& session);

 private:
  struct Entry {
    SharedBytes channels;        // an empty set stays, for the followers that are offline
    std::uint64_t position = 0;  // key in order_
    Instant bucket;              // rate limit
    bool has_changed = false;
    bool is_absent = false;
  };
  struct Follower {
    std::uint64_t epoch = 0;
    std::uint64_t position = 0;                   // the last that was sent
    std::optional<std::uint32_t> pending_sync{};  // sequence of an unanswered CHANNEL_SYNC
  };

  bool send_entry(Session& session, const Id& owner);

  const PeerTable& peers_;
  std::map<Id, Entry> entries_;       // limited to this node and those in the directory
  std::map<Id, Follower> followers_;  // likewise
  std::map<std::uint64_t, Id> order_;
  std::uint64_t last_position_ = 0;
  Completeness completeness_ = Completeness::kWaiting;
};

}  // namespace ginnel::node
