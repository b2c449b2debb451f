// Subscriber discovery. Channel sets travel like presence: each node sends its own to its hubs, and
// each hub passes them on behind its peer table. They need no version, because each copy has one
// writer and an ordered stream.
//
//   1. pump             sends our set and a CHANNEL_SYNC whenever a hub comes online
//   2. handle_list      stores a set in the SubscriberTable and, on a hub, in the ChannelLog
//   3. handle_synced    makes the coverage current
//   4. handle_timeout   applies a batch of changes, and expires subscribers
#pragma once
#include "node/discovery/channel_log.h"
#include "node/discovery/subscriber_table.h"
#include "node/hub_server/registrar.h"

namespace ginnel::node {

class ChannelDiscovery final : Component, public ChannelDirectory {
 public:
  ChannelDiscovery(const NodeContext& node, Directory& directory, const Registrar& hub)
      : Component(node), hub_(hub), table_(node, directory), log_(node, hub.peer_table()) {}
  // `stored` is PersistentState::subscribers.
  void start(Instant now, ConstBytes stored, bool is_only_node);

  // --- ChannelDirectory

  void advertise(Instant now, const std::vector<KcpStreamKey>& channels) override;
  std::vector<Listener> listeners(const KcpStreamKey& channel) const override {
    return table_.listeners(channel);
  }
  Coverage coverage(Instant now) const override;

  // --- node events

  void pump(Session& session);
  void handle_list(Instant now, const Session& session, ConstBytes body);
  void handle_sync(const Session& session, ConstBytes body);
  void handle_synced(Instant now, const Session& session, ConstBytes body);
  // Call before the sender is unregistered.
  void handle_goodbye(Instant now, const Session& session, ConstBytes body);
  void handle_session_up(Instant now, const Session& session);
  void handle_hubs_changed(Instant now);
  // After a system suspend, the hubs still appear online although changes were missed.
  void handle_resume(Instant now);
  // Call when a node may have gone online or offline.
  void schedule_review(Instant now);
  void handle_timeout(Instant now);
  std::optional<Instant> next_timeout() const { return review_at_; }

 private:
  struct HubSync {
    std::uint64_t epoch = 0;
    bool has_sent_set = false;
    std::optional<std::uint32_t> sequence{};  // of our CHANNEL_SYNC since the hub came online
    std::optional<Instant> current_at{};
    bool awaits_certificates = false;  // of the nodes that the hub listed before CHANNEL_SYNCED
  };

  void send_to_hub(Session& session);
  void apply(Instant now, const Id& source, const wire::ChannelList& list);
  bool has_synced_hub(Instant now) const;
  bool knows_hubs() const { return !config_.hubs.empty() || !sessions_.hubs().empty(); }
  bool is_connected(Instant now) const;
  std::optional<Instant> await_subscribers(Instant now);
  std::optional<Instant> publish(Instant now);

  const Registrar& hub_;
  SubscriberTable table_;
  SharedBytes own_;
  std::map<Id, HubSync> hubs_;  // limited to those in the directory
  std::uint32_t last_sequence_ = 0;
  bool was_complete_ = false;
  std::optional<Instant> review_at_;
  Instant quiet_until_;

  // Hubs only.
  ChannelLog log_;
  std::set<Id> awaited_;  // subscribers of the previous incarnation that have not returned
  ByteVector stored_;
  Instant started_at_;
  std::optional<Instant> connected_at_;  // for the first time
  bool has_last_node_left_ = false;      // so having no nodes is no sign of an outage
};

}  // namespace ginnel::node
