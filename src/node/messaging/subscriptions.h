// Reference-counted application subscriptions, by kind and channel, and those of other nodes.
#pragma once
#include <map>

#include "node/component.h"
#include "node/messaging/loopback.h"

namespace ginnel::node {

class Subscriptions : Component {
 public:
  Subscriptions(const NodeContext& node, const Loopback& loopback)
      : Component(node),
        admission_(node.services.admission),
        acl_(node.services.acl),
        channels_(node.services.channels),
        loopback_(loopback) {}

  // Immediately emits events for matching messages that are already queued.
  void add(const KcpStreamKey& kcp_stream);
  void remove(const KcpStreamKey& kcp_stream);
  // Subscribes to the messages of every channel.
  void add_all();
  void remove_all() { --wildcard_count_; }
  bool contains(const KcpStreamKey& kcp_stream) const {
    const bool is_wildcard = kcp_stream.kind == KcpStreamKind::kMessages && wildcard_count_ > 0;
    return is_wildcard || counts_.contains(kcp_stream);
  }

  // Emits MessageReady or RequestReady.
  void notify(const Id& from, const KcpStreamKey& kcp_stream);
  // Calls notify() for all subscribed channels of this kind with queued messages.
  void notify_queued(KcpStreamKind kind);

  // Returns the live nodes, including this one, that listen on the channel and may be sent to.
  std::vector<ChannelDirectory::Listener> listeners(const KcpStreamKey& kcp_stream) const;
  // Advertises changed subscriptions, at a limited rate.
  void advertise(Instant now);
  std::optional<Instant> next_timeout() const { return quiet_until_; }

 private:
  Service<AdmissionPolicy> admission_;
  Service<ChannelAcl> acl_;
  Service<ChannelDirectory> channels_;
  const Loopback& loopback_;
  bool has_changed_ = false;  // since the last advertisement
  std::optional<Instant> quiet_until_;
  std::map<KcpStreamKey, std::uint32_t> counts_;
  std::uint32_t wildcard_count_ = 0;
};

}  // namespace ginnel::node
