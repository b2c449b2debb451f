// A hub's directory: one entry per node, indexed by key, and the keys that each node watches.
//
//   server.publish(now, id, listing);
//   for (const Id& watcher : server.take_due(now)) {
//     while (has_room(watcher) && server.send_next(now, watcher, send)) {}
//   }
//
// It guarantees that:
//
//   - A change costs work for each watcher of that entry, and none for other nodes.
//   - A watcher that keeps reading ends up with the latest state of every entry that it watches.
//     Its queue holds Ids rather than entries, so a slow one skips the states in between.
//   - Synced follows every entry that matched a WATCH, even while entries keep changing.
//   - Announced follows the acknowledgments of the entry's watchers, or kWatcherTimeout.
//
// Sans-I/O. See docs/design/directory.md.
#pragma once
#include <functional>
#include <map>
#include <memory>
#include <set>

#include "base/shared_bytes.h"
#include "base/timers.h"
#include "base/work_budget.h"
#include "proto/directory/messages.h"

namespace ginnel::directory {

// A node that needs more watches kAll instead.
inline constexpr std::size_t kWatchedKeysMax = 16'384;
// A directory up to this size includes its certificates, which saves a round trip. A larger one
// refers to them by hash, and each node fetches those that it lacks.
inline constexpr std::size_t kInlineEntriesMax = 16;
// Watchers are woken at once for the first change, and then at most this often.
inline constexpr Nanoseconds kCoalesceInterval = 100ms;
// An Announce waits no longer than this for a watcher. One that has crashed stays registered for a
// while, and a hostile one could withhold its acknowledgments forever.
inline constexpr Nanoseconds kWatcherTimeout = 5s;

// Returns false if the message could not be queued. It is then offered again.
using Send = std::function<bool(ConstBytes)>;

class Server {
 public:
  // What a registration contributes to an entry.
  struct Listing {
    SharedBytes certificate;
    SharedBytes network_info{};
    std::uint32_t relay_index = 0;
    std::vector<Key> keys{};  // of the certificate
    friend bool operator==(const Listing&, const Listing&) = default;
  };

  // `work` must outlive this object. A node pays for announcing its changes, which are delayed and
  // merged while it cannot. It also pays for the entries that it requests, and the caller must hold
  // back its messages while that budget is exhausted.
  explicit Server(WorkBudget& work) : work_(work) {}
  Server(const Server&) = delete;
  Server& operator=(const Server&) = delete;

  // Until then, kAll counts as matching at least `nodes`. A restarted hub would otherwise look like
  // a small network to the first nodes that return.
  void expect(std::size_t nodes, Instant until) { expected_ = {nodes, until}; }

  // Lists the node as online, and serves its watches.
  void publish(Instant now, const Id& id, Listing listing);
  // Gives the node's entry the key kEssential. Every node stores an ephemeral node's own metadata,
  // and needs the entry to verify it and to drop it when the owner is gone.
  void add_metadata_owner(Instant now, const Id& id);
  // Suspends the node's watches. A subscriber stays listed as offline until expire().
  void mark_offline(Instant now, const Id& id);
  void expire(Instant now, const Id& id);
  // Also forgets the node's profile and watches, so its control stream must have ended.
  void remove(Instant now, const Id& id, Removal::Reason reason);
  // Call when the node's control stream starts again.
  void reset_watches(const Id& id);
  void set_completeness(Instant now, Completeness completeness);

  // These return false if the message is malformed or exceeds kWatchedKeysMax.
  bool handle_profile(Instant now, const Id& id, ConstBytes body);
  bool handle_watch(const Id& id, ConstBytes body);
  bool handle_announce(Instant now, const Id& id, ConstBytes body);
  // Call when the watcher has acknowledged everything that send_next() has offered it.
  void handle_acknowledged(Instant now, const Id& watcher);
  // Call for each packet from the node.
  void handle_activity(const Id& id) { silent_.erase(id); }

  // Offers one DIRECTORY message. Returns false if there is none, or `send` refuses it.
  bool send_next(Instant now, const Id& watcher, const Send& send);
  // Runs the timers, and returns the watchers with new messages.
  std::set<Id> take_due(Instant now);
  std::optional<Instant> next_timeout() const;

  // The changes to entries so far, and the watchers that were notified of them.
  std::uint64_t changes() const { return changes_; }
  std::uint64_t notifications() const { return notifications_; }

 private:
  struct Change {
    Parts parts = 0;  // to send in full
    Removal::Reason reason = Removal::Reason::kSilent;
    bool is_fetch_only = false;
  };
  // Exists only while there is something to send. A batch is finished before the next one is taken
  // from `changes`, so constant changes cannot postpone Synced.
  struct Queue {
    bool needs_begin = false;
    std::set<Key> overflows;
    std::map<Id, Change> batch, changes;
    std::optional<Synced> end;  // of `batch`
    std::map<Key, Parts> new_keys;
    std::map<Id, Parts> fetches;
    bool needs_synced = false;
    std::optional<Announced> announced;
  };
  struct Node {
    std::optional<Listing> listing;
    Hash certificate_hash{}, profile_hash{};
    SharedBytes profile;
    std::map<Key, bool> watched;  // whether each is limited
    std::unique_ptr<Queue> queue;
    std::uint32_t sequence = 0, limit = 0;
    bool is_online = false;
    bool owns_metadata = false;
    bool has_reset = false;  // its first WATCH has arrived
    bool is_watching() const { return is_online && has_reset; }
  };
  // The changes to an entry of which its watchers have not been notified.
  struct Announcement {
    Instant since;
    Change what{};
    Parts fresh = 0;             // what the watchers receive, or will have to fetch
    std::map<Key, bool> keys{};  // whether the entry has gained each
  };
  // An Announce that has not been answered. A node has at most one.
  struct Barrier {
    enum class Awaits { kLatestProfile, kAnnouncement, kWatchers };
    std::uint64_t version = 0;
    Awaits awaits = Awaits::kLatestProfile;
    std::set<Id> watchers{};  // those that may lack the entry
  };
  // Each node has several rows, so they refer to its Id in `nodes_` instead of copying it.
  using Index = std::set<std::pair<Key, const Id&>>;

  static std::vector<Id> ids_with(const Index& index, Key key, std::size_t count_max = SIZE_MAX);
  void add_row(Index& index, Key key, const Id& id);
  static std::vector<Key> keys_of(const Node& node);
  static Queue& queue_of(Node& node);
  void change(Instant now, const Id& id, Change what, const std::function<void(Node&)>& edit);
  bool is_watched(Key key) const;
  std::size_t entry_bytes(const Id& id, Parts parts) const;
  void announce_when_affordable(Instant now, const Id& id);
  void notify(Instant now, Key key, const Id& id, Change what, bool has_grown,
              std::set<Id>& notified);
  void unlist(Instant now, const Id& id, Removal::Reason reason);
  void apply_profile(Instant now, const Id& id, SharedBytes profile);
  void wake_soon(Instant now);

  void repeat_entry(Instant now, const Id& id);
  void await_watchers(Instant now, const Id& id, std::set<Id> watchers);
  void release_watcher(Instant now, const Id& watcher);
  void answer_barrier(Instant now, const Id& id);
  void drop_barrier(const Id& id);

  void start_watching(const Id& id, Node& node);
  void stop_watching(const Id& id, Node& node);
  void overflow(const Id& id, Node& node, Key key);
  std::vector<Id> matches(Key key) const;
  bool exceeds(Instant now, Key key, std::size_t limit) const;
  void serve_requests(Instant now, const Id& id, Node& node);
  Item make_item(const Id& id, Change what) const;
  Parts default_parts() const { return size_ <= kInlineEntriesMax ? kBothParts : 0; }

  WorkBudget& work_;
  std::map<Id, Node> nodes_;
  std::size_t size_ = 0;  // of the nodes with a listing
  Index entries_;         // without kAll
  Index watchers_;
  std::pair<std::size_t, Instant> expected_;
  Completeness completeness_ = Completeness::kWaiting;
  std::map<Id, Announcement> announcements_;  // can outlive the entry
  std::map<Id, SharedBytes> next_profiles_;   // for which their nodes cannot pay yet
  DeadlineQueue<Id> deferred_announcements_, deferred_profiles_;
  std::map<Id, Barrier> barriers_;
  std::set<std::pair<Id, Id>> awaited_;  // a watcher, and a node whose barrier waits for it
  std::set<Id> overflowing_;             // watchers that may not know yet that a watch has ended
  std::set<Id> silent_;  // watchers that have sent nothing since a barrier gave up on them
  DeadlineQueue<Id> barrier_deadlines_;
  std::set<Id> due_;
  std::optional<Instant> wake_at_;
  Instant quiet_until_;
  std::uint64_t changes_ = 0, notifications_ = 0;
};

}  // namespace ginnel::directory
