// Who listens on which channel. This node's own subscriptions are reference-counted here, and
// advertised to the hubs. Those of other nodes come from the directory.
//
// It also owns the node's one Selector, so what one call to `@any` learns about a listener benefits
// the others.
#pragma once
#include <map>

#include "node/core/component.h"
#include "node/messaging/pattern_map.h"
#include "node/messaging/selector.h"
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
        names_(node.services.names),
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
  // Returns kDenied if other nodes listen on the channel, but the access rules exclude all of them.
  // `target` is as for candidates(), or empty for a published message.
  std::optional<Error> denial(std::string_view target, const KcpStreamKey& key) const;
  ChannelDirectory::Coverage coverage(Instant now, const KcpStreamKey& kcp_stream) const {
    return channels_->coverage(now, kcp_stream);
  }

  // --- @any

  // Returns " with tag KEY=VALUE", or an empty string if the target has no tag.
  std::string with_tag_of(std::string_view target) const;
  // Returns the consumers that have the tag of `target`, if it has one, and are not gone. `target`
  // is kAnyAlias, perhaps with a tag, or the name of a service.
  std::vector<ChannelDirectory::Listener> candidates(Instant now, std::string_view target,
                                                     const KcpStreamKey& key) const;
  // Returns what is known about the node's health.
  Selector<Id>::Candidate assess(Instant now, const ChannelDirectory::Listener& node) const;
  // Returns the best of `nodes`, which must not be empty. `adjust(candidate)` adds what concerns
  // the caller's own call to the result of assess().
  Id choose(Instant now, const KcpStreamKey& key,
            const std::vector<ChannelDirectory::Listener>& nodes, const auto& adjust) {
    std::vector<Selector<Id>::Candidate> ranked;
    for (const auto& node : nodes) adjust(ranked.emplace_back(assess(now, node)));
    return ranked[selector_.choose(now, key, ranked)].member;
  }
  // Counts a failure of the node's handler for `key`, which may eject it.
  void report_failure(Instant now, std::string_view target, const KcpStreamKey& key, const Id& node,
                      Errc code);
  Selector<Id>& selector() { return selector_; }
  // Makes calls of all kinds avoid a node that has not responded, unless it has sent anything else.
  void report_silence(Instant now, const Id& node, Instant since);

  // Advertises changed subscriptions, at a limited rate.
  void advertise(Instant now);
  // The number of the advertisement that includes all changes so far.
  std::uint64_t version() const { return advertised_ + (has_changed_ ? 1 : 0); }
  // Whether the other nodes know the subscriptions as of `version`. Poll this until it is true.
  bool is_visible(Instant now, std::uint64_t version) const {
    return version <= advertised_ && channels_->is_visible(now, version, advertised_);
  }
  std::optional<Instant> next_timeout() const { return quiet_until_; }

 private:
  std::vector<ChannelDirectory::Listener> lookup(const KcpStreamKey& listed,
                                                 const KcpStreamKey& kcp_stream) const;

  std::string_view tag_of(std::string_view target) const;
  Liveness liveness(Instant now, const Id& node) const;

  Service<NameResolver> names_;
  Service<AdmissionPolicy> admission_;
  Service<ChannelAcl> acl_;
  Service<ChannelDirectory> channels_;
  std::uint64_t advertised_ = 1;  // the first list is the empty one
  bool has_changed_ = false;      // since the last advertisement
  std::optional<Instant> quiet_until_;
  PatternMap<std::uint32_t> counts_;
  Selector<Id> selector_;
};

Error bad_channel_error();
Error clock_conflict_error(const Id& listener);
Error unknown_listeners_error(const std::string& channel);

}  // namespace ginnel::node
