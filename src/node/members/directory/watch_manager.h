// Decides what this node watches. The invariant: every node in the Directory is covered by a watch
// at each hub, so that a node that no hub lists is known to be offline.
//
// While the network is small, one watch of everything is enough. Otherwise the node watches the
// hubs, the nodes that the policy lets it reach, the routers, relays, channels and names that it
// uses, and each remaining peer by Id. Peers that it no longer needs are evicted.
#pragma once
#include "node/core/component.h"
#include "node/members/directory/hub_view.h"
#include "proto/wire/channel_set.h"

namespace ginnel::node {

// A node that would need more keys than this watches everything.
inline constexpr std::size_t kSelectiveKeysMax = 4096;
// A lookup remains a watch for a while, which caches a negative answer. At the limit, a new one
// replaces the oldest if that has been answered, so a scan is paced by the hubs.
inline constexpr std::size_t kLookupsMax = 1024;
// Unused peers that stay known because they once were, such as those in the hosts file.
inline constexpr std::size_t kKeptPeersMax = 512;

class WatchManager : Component {
 public:
  struct Channel {
    std::vector<directory::Key> keys;
    Instant since, last_used;
    bool was_current = false;  // all its subscribers were known at some time
  };

  WatchManager(const NodeContext& context, HubViews& views) : Component(context), views_(views) {}

  // --- What to watch
  // Returns true while an online hub has not answered.
  bool look_up(directory::Key key);
  // Returns null if the channel is not tracked, because everything is watched.
  Channel* use_channel(Instant now, const wire::ChannelName& name);
  void set_reachable(Instant now, std::vector<directory::Key> keys);
  void set_routers(Instant now, std::set<directory::Key> keys);
  void use_relays(Instant now);
  // Watches everything for some minutes, and for as long as a copy of the result exists.
  std::shared_ptr<void> watch_all(Instant now);
  // Call when the peer has entered the Directory or has changed.
  void cover(Instant now, const Id& id);
  void keep(const Id& id);
  void release(const Id& id) { kept_.erase(id); }

  // --- Hub events
  // Call when a session with the hub starts.
  void start(Instant now, const Id& hub);
  void handle_overflow(Instant now, const Id& hub, const directory::Overflow& overflow);
  // The network counts as large from an overflow until a hub serves the limited watch again.
  void assume_large() { is_large_ = true; }
  void review_size();
  // Turns the lookups into watches. Call before flushing a WatchList.
  void start_lookups(Instant now);
  // Ends the watches that are no longer used. Returns the peers that the caller must evict, or
  // nullopt if it is too early.
  std::optional<std::set<Id>> sweep(Instant now);
  std::optional<Instant> next_timeout() const { return sweep_at_; }

  // --- Queries
  // Whether some nodes may be missing from the Directory only because they are not watched.
  bool is_partial() const;
  // Whether the peer would stay in the Directory without a call of watch_all().
  bool is_needed(const Id& id) const;
  bool is_everything_needed() const {
    return always_watches_all() || (!is_large_ && config_.watch_limit > 0);
  }
  bool is_kept(const Id& id) const { return kept_.contains(id); }
  bool is_online(const Id& hub) const;
  bool has_online_hub() const;
  // By their first key. Those restored from the cache have no other keys until they are used.
  std::map<directory::Key, Channel>& channels() { return channels_; }

 private:
  using Mode = directory::WatchList::Mode;

  bool always_watches_all() const { return config_.hub || config_.connect_eagerly; }
  bool wants_all(Instant now) const;
  bool has_overflowed(directory::Key key) const;
  const directory::Profile* profile_of(const Id& id) const;
  std::vector<directory::Key> keys_of_peer(const Id& id) const;
  std::map<directory::Key, Mode> selective_keys(const std::set<Id>& evicted) const;
  void reconcile(Instant now, const std::set<Id>& evicted = {});
  void add(Instant now, directory::Key key, Mode mode);
  void end_oldest_lookup();
  void update_shared_keys();
  void schedule_sweep(Instant now);
  void wake_hub(const Id& hub);

  HubViews& views_;
  std::set<directory::Key> new_lookups_;
  std::set<directory::Key> lookups_;
  std::list<std::pair<Instant, directory::Key>> lookup_expiries_;  // earliest first
  std::map<directory::Key, Channel> channels_;
  std::vector<directory::Key> reachable_;
  std::set<directory::Key> routers_;
  std::optional<Instant> relays_used_at_;  // set while the relays are wanted
  std::set<directory::Key> shared_keys_;   // the wanted keys that can match many nodes
  std::set<directory::Key> overflowed_;    // at any hub, which ends the watch at all of them
  std::set<Id> kept_;
  std::optional<Instant> all_until_;
  std::shared_ptr<void> all_holders_ = std::make_shared<char>();
  std::optional<Instant> sweep_at_;
  bool is_large_ = false;
};

}  // namespace ginnel::node
