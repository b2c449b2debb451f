// A node's side of the directory (docs/design/directory.md). It sends the node's profile and
// watches to every hub, and applies their entries to the Directory, the subscribers and the gossip
// members. Implemented in:
//
//   directory_client.cc   hubs, coverage and the cache
//   listings.cc           the items of a DIRECTORY message
//   visibility.cc         waiting until the other nodes know this node's channels
//
// coverage() never presents "not known yet" as "no subscribers". It is kCurrent only once a hub
// that knows all subscribers has answered, this node has waited long enough for such a hub, or it
// is its own source. A list from before an outage of the hubs is kStale.
//
// A hub is trusted only for liveness, relay indices and channels. Certificates prove identities,
// and each node signs its own endpoints and member tags.
#pragma once
#include "node/members/directory/entry_cache.h"
#include "node/members/directory/subscriber_table.h"
#include "node/members/directory/watch_manager.h"
#include "node/paths/path_manager.h"

namespace ginnel::node {

class Registrar;

class DirectoryClient final : Component, public ChannelDirectory, public DirectoryService {
 public:
  DirectoryClient(const NodeContext& node, Pins& pins, Directory& directory, Registrar* registrar,
                  PathManager& paths)
      : Component(node),
        opener_(node.services.opener),
        session_control_(node.services.session_control),
        admission_(node.services.admission),
        observer_(node.services.observer),
        pins_(pins),
        mutable_directory_(directory),
        registrar_(registrar),
        paths_(paths),
        watches_(node, views_),
        subscribers_(node),
        cache_(node.out) {}
  // `is_only_node` means that no other node can exist yet.
  void start(Instant now, const PersistentState& stored, bool is_only_node);

  // --- Application API
  // Makes the Directory and the member list hold every online node for some minutes, and for as
  // long as a copy of the result exists. In a large network this costs accordingly.
  std::shared_ptr<void> watch_all(Instant now) { return watches_.watch_all(now); }
  // Whether an online hub has sent every node.
  bool is_complete() const;
  // Whether an online hub has sent what this node watches by default.
  bool is_loaded() const;
  // Whether this node has just started, and has yet to learn who is online.
  bool is_starting() const { return starting_until_.has_value(); }
  bool has_online_hub() const { return watches_.has_online_hub(); }
  // Whether this node looks up peers when it needs them, because the network is large.
  bool is_on_demand() const { return !watches_.is_everything_needed(); }

  // --- DirectoryService
  bool look_up(directory::Key key) override { return watches_.look_up(key); }
  bool is_partial() const override { return watches_.is_partial(); }
  void set_reachable(Instant now, std::vector<directory::Key> keys) override {
    watches_.set_reachable(now, std::move(keys));
  }
  void set_routers(Instant now, std::set<directory::Key> keys) override {
    watches_.set_routers(now, std::move(keys));
  }
  void use_relays(Instant now) override { watches_.use_relays(now); }
  void add_metadata_owner(Instant now, const Id& id) override;
  void set_member(Instant now, directory::Member member) override;
  void set_global(Instant now, GlobalRole role, bool is_set) override;

  // --- ChannelDirectory
  void advertise(Instant now, const std::vector<KcpStreamKey>& channels) override;
  bool is_visible(Instant now, std::uint64_t version, std::uint64_t latest) override;
  std::vector<Listener> listeners(const KcpStreamKey& channel) const override;
  Coverage coverage(Instant now, const KcpStreamKey& channel) override;

  // --- Node events
  void handle_update(Instant now, const Id& hub, ConstBytes body);
  // On a hub, reads the changes to its own directory.
  void read_own_directory(Instant now);
  // Call when the session is new, or its control stream starts again.
  void handle_session_up(Instant now, const Session& session);
  // Call before the sender is unregistered.
  void handle_goodbye(Instant now, const Session& session, ConstBytes body);
  // Sends recent certificates to a hub that may have lost them. See EnrollmentServer.
  void handle_resync_request(Session& hub, ConstBytes body);
  void handle_hubs_changed(Instant now);
  // After a system suspend, the hubs still appear online although changes were missed.
  void handle_resume(Instant now);
  // Applies every listing again. Call when a rejected certificate may have become valid, or a node
  // may have been renamed.
  void retry_listings(Instant now);
  void pump(Instant now, Session& session);
  // Writes the changed entries to disk.
  void save();
  void handle_timeout(Instant now);
  std::optional<Instant> next_timeout() const;

 private:
  enum class Timer { kReview, kRestore, kSave, kPrune, kClockRetry, kCount };
  enum class Repeat { kNo, kYes };  // whether to report a member that has not changed

  // directory_client.cc
  void activate(Instant now, const Id& hub);
  void deactivate(Instant now, const Id& hub);
  void publish_profile(Instant now);
  bool is_current(Instant now, std::span<const directory::Key> keys, Instant since = {}) const;
  bool knows_hubs() const { return !config_.hubs.empty() || !sessions_.hubs().empty(); }
  bool is_connected(Instant now) const;
  void review_at(Instant at);
  void review(Instant now);
  void finish_starting(Instant now);
  void evict(const Id& id);
  void schedule_save(Instant now);
  void schedule_prune(Instant now);
  void save_entry(const Id& id);
  void restore(Instant now);
  void list_as_offline(Instant now, const Id& id, const EntryParts& parts);
  void prune(Instant now);

  // listings.cc
  void handle(Instant now, const Id& hub, const directory::Begin& begin);
  void handle(Instant now, const Id& hub, const directory::Entry& entry);
  void handle(Instant now, const Id& hub, const directory::Removal& removal);
  void handle(Instant now, const Id& hub, const directory::Overflow& overflow);
  void handle(Instant now, const Id& hub, const directory::Synced& synced);
  void find_parts(const Id& id, Listing& listing) const;
  void complete_listings(Instant now, const Id& id, bool asks_all_hubs = false);
  void release_synced(Instant now, HubView& view);
  void apply(Instant now, const Id& hub, const Id& id, Repeat repeat);
  const Peer* admit(Instant now, const Id& hub, const Id& id, const SharedBytes& chain);
  void set_hub_entry(Instant now, const Id& hub, const Peer& peer, const Listing& listing,
                     bool is_new_record);
  void remove_hub_entry(Instant now, const Id& hub, const Id& id);
  void refresh_subscriber(Instant now, const Id& id, ProfilePtr last_known = nullptr);
  void refresh_member(Instant now, const Id& id, bool has_left);
  // Returns the hub and the listing of the first that is online and complete.
  std::pair<Id, const Listing*> find_online(const Id& id) const;

  // visibility.cc
  void request_confirmation(Instant now, const Id& hub, std::uint64_t version);
  void handle(Instant now, const Id& hub, const directory::Announced& announced);

  Service<SessionOpener> opener_;
  Service<SessionControl> session_control_;
  Service<AdmissionPolicy> admission_;
  Service<ChangeObserver> observer_;
  Pins& pins_;
  Directory& mutable_directory_;  // aliases directory_
  Registrar* const registrar_;    // null unless this node is a hub
  PathManager& paths_;
  HubViews views_;
  WatchManager watches_;
  SubscriberTable subscribers_;
  EntryCache cache_;
  directory::Profile profile_;
  std::set<GlobalRole> global_roles_;
  DeadlineQueue<Id> fetch_deadlines_;  // after which the other hubs are asked, too
  std::set<Id> clock_conflicts_;       // subscribers whose certificate is not valid by our clock
  std::set<Id> unsaved_;
  Timers<Timer> timers_;
  std::optional<Instant> starting_until_;
  bool was_on_demand_ = false;
  bool was_complete_ = false;  // all subscribers were known when a hub was last reachable

  // Hubs only.
  std::set<Id> indirect_;  // subscribers whose channels only another hub has
  Instant started_at_;
  std::optional<Instant> connected_at_;  // for the first time
  bool has_last_node_left_ = false;      // so having no nodes is no sign of an outage
};

}  // namespace ginnel::node
