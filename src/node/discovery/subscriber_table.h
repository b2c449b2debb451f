// The channel sets of other nodes, and whether those nodes still count as listeners.
//
// A set comes from a *source*: a hub, or the owner itself if either end is a hub. It is *confirmed*
// while the owner is known to be connected through that source. An owner without a confirmed set is
// *suspect* and is listed with its last set, until it becomes *absent* after Config::retain.
#pragma once
#include "node/core/component.h"
#include "proto/wire/channel_list.h"

namespace ginnel::node {

// How long nodes take to return after a hub's outage. An idle node retries every 60 s.
inline constexpr Nanoseconds kReconnectGrace = 75s;

class SubscriberTable : Component {
 public:
  SubscriberTable(const NodeContext& node, Directory& directory)
      : Component(node),
        admission_(node.services.admission),
        registered_(node.services.registered),
        mutable_directory_(directory) {}

  // `chain` may be empty if a peer table lists the owner. Owners beyond kPeersMax are ignored.
  void set(Instant now, const Id& source, const Id& owner, SharedBytes channels, ConstBytes chain);
  void remove_source(const Id& source);
  // Records a GOODBYE from the owner, or a new session with it.
  void set_left(const Id& owner, bool has_left);
  // Call after any change, and at the returned time. No owner becomes absent unless `is_connected`.
  std::optional<Instant> review(Instant now, bool is_connected);

  std::vector<ChannelDirectory::Listener> listeners(const KcpStreamKey& channel) const;
  bool is_absent(const Id& owner) const;
  // Whether a subscriber has a certificate that is not valid by our clock.
  bool has_clock_conflict() const { return !clock_conflicts_.empty(); }
  // The owners that are listed for some channel.
  std::vector<Id> listed() const;
  // Whether this hub depends on another for the set of a listed owner.
  bool is_indirect(const Id& owner) const;

 private:
  struct Subscriber {
    std::map<Id, SharedBytes> sets;  // by source
    SharedBytes last;
    std::optional<Instant> suspect_since;
    bool is_absent = false;
    bool has_left = false;
    bool is_rejected = false;  // has not been in the directory yet
    bool lacks_certificate = false;
  };

  bool is_confirmed(const Id& source, const Id& owner) const;
  bool admit(Instant now, const Id& owner, ConstBytes chain);
  void admit_from_tables(Instant now, const Id& owner, Subscriber& subscriber);
  void retry_clock_conflicts(Instant now);
  std::optional<Instant> update_presence(Instant now, const Id& id, Subscriber& subscriber);

  Service<AdmissionPolicy> admission_;
  Service<RegisteredPeers> registered_;
  Directory& mutable_directory_;  // aliases directory_
  std::map<Id, Subscriber> subscribers_;
  std::map<Id, SharedBytes> clock_conflicts_;  // certificate chains
  Instant retry_at_;                           // of clock_conflicts_
  bool is_connected_ = false;
  std::optional<Instant> reconnected_at_;
  bool was_ever_connected_ = false;
};

}  // namespace ginnel::node
