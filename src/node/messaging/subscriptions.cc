#include "node/messaging/subscriptions.h"

#include <ginnel/remedy.h>

#include "base/peer_spec.h"
#include "base/problem_ids.h"
#include "base/route_rule.h"
#include "proto/acl/rule.h"

namespace ginnel::node {
namespace {

bool is_advertised(const KcpStreamKey& key) { return !is_reserved_channel(key.channel); }

}  // namespace

std::string_view Subscriptions::tag_of(std::string_view target) const {
  return is_any_target(target) ? tag_of_any_target(target) : names_->service_tag(target);
}

std::string Subscriptions::with_tag_of(std::string_view target) const {
  const std::string_view tag = tag_of(target);
  return tag.empty() ? "" : " with tag " + std::string(tag);
}

Error bad_channel_error() { return {Errc::kUsage, "channel name must be 1 to 64 bytes", ""}; }

Error unknown_listeners_error(const std::string& channel) {
  return {Errc::kHubUnreachable, "no hub has reported which nodes listen on channel " + channel,
          hints::kDiagnoseHost};
}

Error clock_conflict_error(const Id& listener) {
  return {Errc::kClock,
          "the certificate of " + listener.text() + " is not valid by this host's clock",
          hints::kDiagnoseHost};
}

void Subscriptions::add(const KcpStreamKey& pattern) {
  ++counts_[pattern];
  has_changed_ |= is_advertised(pattern);
}

void Subscriptions::remove(const KcpStreamKey& pattern) {
  if (counts_[pattern]-- <= 1) counts_.erase(pattern);
  has_changed_ |= is_advertised(pattern);
}

Result<std::vector<Id>, Error> Subscriptions::known_listeners(
    Instant now, const KcpStreamKey& kcp_stream) const {
  using Coverage = ChannelDirectory::Coverage;
  const Coverage known = coverage(now, kcp_stream);
  std::vector<Id> out;
  for (const auto& listener : listeners(kcp_stream)) out.push_back(listener.id);
  if (known == Coverage::kCurrent || (known == Coverage::kStale && !out.empty())) return out;
  return Fail(unknown_listeners_error(kcp_stream.channel));
}

std::vector<ChannelDirectory::Listener> Subscriptions::listeners(
    const KcpStreamKey& kcp_stream) const {
  return lookup(kcp_stream, kcp_stream);
}

// The watch of the channel covers this, since each consumer is listed under both keys.
std::vector<ChannelDirectory::Listener> Subscriptions::consumers(
    const KcpStreamKey& kcp_stream) const {
  return lookup(consumer_key(kcp_stream), kcp_stream);
}

std::vector<ChannelDirectory::Listener> Subscriptions::lookup(
    const KcpStreamKey& listed, const KcpStreamKey& kcp_stream) const {
  auto out = channels_->listeners(listed);
  std::erase_if(out, [&](const ChannelDirectory::Listener& listener) {
    if (listener.has_clock_conflict) return !admission_->is_allowed(listener.id);
    return !directory_.find(listener.id) || !admission_->is_allowed(listener.id) ||
           acl_->check_stream(self_.id, listener.id, kcp_stream);
  });
  if (contains(listed)) out.push_back({self_.id});
  return out;
}

// The watch of the channel supplies the certificates of its listeners, so tags need no lookup.
std::vector<ChannelDirectory::Listener> Subscriptions::candidates(Instant now,
                                                                  std::string_view target,
                                                                  const KcpStreamKey& key) const {
  auto out = consumers(key);
  const std::string_view tag = tag_of(target);
  std::erase_if(out, [&](const ChannelDirectory::Listener& node) {
    if (liveness(now, node.id) == Liveness::kGone) return true;
    if (target == kAnyAlias) return false;
    const Peer* peer = directory_.find(node.id);
    const PeerRecord* record = node.id == self_.id ? &self_ : peer ? &peer->record : nullptr;
    return !record || !has_tag(record->tags, tag);
  });
  // The first candidate wins a tie, so many nodes that each make one call would all choose the same
  // listener. Each node therefore starts at a position that depends on its Id.
  if (out.size() > 1)
    std::rotate(out.begin(), out.begin() + self_.id.uuid().back() % std::ssize(out), out.end());
  return out;
}

// The watch of a channel lists its subscribers whatever the rules allow, so this needs no lookup in
// a large network either. The error names none of them, just as listeners() omits them.
std::optional<Error> Subscriptions::denial(std::string_view target, const KcpStreamKey& key) const {
  const std::string_view tag = tag_of(target);
  bool has_denied_listener = false;
  for (const auto& listener : channels_->listeners(target.empty() ? key : consumer_key(key))) {
    const Peer* peer = directory_.find(listener.id);
    if (!peer || !admission_->is_allowed(listener.id)) continue;
    if (!tag.empty() && !has_tag(peer->record.tags, tag)) continue;
    if (!acl_->check_stream(self_.id, listener.id, key)) return std::nullopt;
    has_denied_listener = true;
  }
  if (!has_denied_listener) return std::nullopt;
  const std::string service =
      (key.is_stream() ? acl::Service::stream(key.channel) : acl::Service::messages(key.channel))
          .text();
  return Error{Errc::kDenied,
               "the access rules deny " + service + " to every node" + with_tag_of(target) +
                   " that listens on it",
               Remedy::kAllowService,
               {service}};
}

Liveness Subscriptions::liveness(Instant now, const Id& node) const {
  const Session* session = find(node);
  if (!session) return selector_.liveness(now, node, std::nullopt);
  return std::max(selector_.liveness(now, node, session->last_activity()),
                  session->messages.is_peer_unresponsive() ? Liveness::kSilent : Liveness::kAlive);
}

Selector<Id>::Candidate Subscriptions::assess(Instant now,
                                              const ChannelDirectory::Listener& node) const {
  return {.member = node.id, .liveness = liveness(now, node.id), .is_suspect = node.is_suspect};
}

void Subscriptions::report_failure(Instant now, std::string_view target, const KcpStreamKey& key,
                                   const Id& node, Errc code) {
  selector_.handle_failure(now, key, node, code, candidates(now, target, key),
                           &ChannelDirectory::Listener::id);
}

void Subscriptions::report_silence(Instant now, const Id& node, Instant since) {
  const Session* session = find(node);
  if (node == self_.id || (session && session->last_activity() > since)) return;
  if (liveness(now, node) != Liveness::kGone) selector_.set_liveness(now, node, Liveness::kSilent);
}

void Subscriptions::advertise(Instant now) {
  constexpr Nanoseconds kAdvertiseInterval = 200ms;
  if (quiet_until_ && now < *quiet_until_) return;
  quiet_until_.reset();
  if (!has_changed_) return;
  std::vector<KcpStreamKey> keys;
  for (const auto& [key, count] : counts_.entries()) {
    if (is_advertised(key)) keys.push_back(key);
  }
  has_changed_ = false;
  ++advertised_;
  channels_->advertise(now, keys);
  quiet_until_ = now + kAdvertiseInterval;
}

}  // namespace ginnel::node
