// The nodes that listen on channels, and whether they still count as listeners.
//
// A subscriber that no hub lists as online is *suspect*, and is listed with its last channels until
// it becomes *absent* after Config::retain. Messages to a suspect are reported if they are lost,
// whereas an absent node is not addressed at all. Nobody becomes absent while this node is itself
// cut off from the hubs.
#pragma once
#include "node/core/component.h"
#include "node/members/directory/hub_view.h"

namespace ginnel::node {

class SubscriberTable : Component {
 public:
  explicit SubscriberTable(const NodeContext& node) : Component(node) {}

  // `confirmed` holds the profiles of the online listings. `last_known`, which may be null, applies
  // if there are none. Subscribers beyond kPeersMax are ignored.
  void update(Instant now, const Id& id, std::vector<ProfilePtr> confirmed, ProfilePtr last_known);
  void remove(const Id& id);
  // For a suspect that its hub has given up on during this node's outage.
  void remove_if_silent(Instant now, const Id& id);
  // Records a GOODBYE from the node, or a sign that it is back.
  void set_stopped(const Id& id, bool has_stopped);
  // No subscriber becomes absent while its silence may be this node's own outage.
  void set_connected(Instant now, bool is_connected);
  // Removes and returns an absent subscriber. `is_listed` tells whether any hub has its entry.
  std::optional<Id> take_absent(Instant now, const std::function<bool(const Id&)>& is_listed);
  std::optional<Instant> next_timeout() const { return deadlines_.next(); }

  std::vector<ChannelDirectory::Listener> listeners(const KcpStreamKey& channel) const;
  // Null unless the node is a subscriber.
  ProfilePtr last_profile(const Id& id) const;
  // Whether the node is listed for channels other than those of `profile`, which may be null.
  bool differs_from(const Id& id, const ProfilePtr& profile) const;

 private:
  struct Subscriber {
    std::vector<ProfilePtr> confirmed;
    ProfilePtr last;
    std::optional<Instant> suspect_since;
    bool has_stopped = false;
    bool was_confirmed = false;
  };

  Instant absent_at(const Id& id, const Subscriber& subscriber) const;

  std::map<Id, Subscriber> subscribers_;
  DeadlineQueue<Id> deadlines_;  // lower bounds, for the suspects
  bool is_connected_ = false;
  Instant connected_at_;
};

}  // namespace ginnel::node
