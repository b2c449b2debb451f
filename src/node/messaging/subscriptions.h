// Reference-counted application subscriptions, by kind and channel, and those of other nodes.
#pragma once
#include <map>

#include "node/core/component.h"
#include "node/messaging/pattern_map.h"
#include "proto/wire/channel_set.h"

namespace ginnel::node {

// Returns the key under which only the consumers of a channel are subscribed.
inline KcpStreamKey consumer_key(KcpStreamKey key) {
  if (key.kind == KcpStreamKind::kMessages) key.kind = wire::kConsumedKind;
  return key;
}

class Subscriptions : Component {
 public:
  explicit Subscriptions(const NodeContext& node)
      : Component(node),
        admission_(node.services.admission),
        acl_(node.services.acl),
        channels_(node.services.channels) {}

  void add(const KcpStreamKey& pattern);
  void remove(const KcpStreamKey& pattern);
  bool contains(const KcpStreamKey& kcp_stream) const { return counts_.matches(kcp_stream); }
  bool has_consumer(const KcpStreamKey& key) const { return contains(consumer_key(key)); }

  // Returns the live nodes, including this one, that listen on the channel and may be sent to.
  std::vector<ChannelDirectory::Listener> listeners(const KcpStreamKey& kcp_stream) const;
  // Like listeners(), without the nodes that only observe.
  std::vector<ChannelDirectory::Listener> consumers(const KcpStreamKey& kcp_stream) const;
  // Like listeners(), but fails with kHubUnreachable if the result would be a guess.
  Result<std::vector<Id>, Error> known_listeners(Instant now, const KcpStreamKey& kcp_stream) const;
  ChannelDirectory::Coverage coverage(Instant now, const KcpStreamKey& kcp_stream) const {
    return channels_->coverage(now, kcp_stream);
  }
  // Chooses one of `candidates` for kAnyAlias, by the lowest `penalty`, then by liveness, then by
  // the lowest `load`. Equals take turns.
  Id choose(const KcpStreamKey& key, const std::vector<ChannelDirectory::Listener>& candidates,
            const auto& penalty, const auto& load) {
    auto& turns = last_turns_[key.is_stream() ? 1 : 0];
    if (turns.size() > directory_.peers().size() + 1) turns.clear();
    const auto rank = [&](const ChannelDirectory::Listener& node) {
      const Session* session = find(node.id);
      return std::tuple(penalty(node.id), session && session->messages.is_peer_unresponsive(),
                        node.is_suspect, load(node.id), turns[node.id]);
    };
    const Id best = std::ranges::min_element(candidates, {}, rank)->id;
    turns[best] = ++turn_;
    return best;
  }

  // Advertises changed subscriptions, at a limited rate.
  void advertise(Instant now);
  std::optional<Instant> next_timeout() const { return quiet_until_; }

 private:
  std::vector<ChannelDirectory::Listener> lookup(const KcpStreamKey& listed,
                                                 const KcpStreamKey& kcp_stream) const;

  Service<AdmissionPolicy> admission_;
  Service<ChannelAcl> acl_;
  Service<ChannelDirectory> channels_;
  bool has_changed_ = false;  // since the last advertisement
  std::optional<Instant> quiet_until_;
  PatternMap<std::uint32_t> counts_;
  std::array<std::map<Id, std::uint64_t>, 2> last_turns_;  // for calls and for streams
  std::uint64_t turn_ = 0;
};

Error bad_channel_error();
Error clock_conflict_error(const Id& listener);
Error unknown_listeners_error(const std::string& channel);

}  // namespace ginnel::node
