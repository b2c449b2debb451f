#include "node/members/directory/subscriber_table.h"

#include "proto/wire/channel_set.h"

namespace ginnel::node {
namespace {

constexpr Nanoseconds kListingCheckInterval = 1s;

bool has_channels(const ProfilePtr& profile) { return profile && !profile->channels.empty(); }

}  // namespace

void SubscriberTable::update(Instant now, const Id& id, std::vector<ProfilePtr> confirmed,
                             ProfilePtr last_known) {
  if (!confirmed.empty()) {
    const auto first = std::ranges::find_if(confirmed, has_channels);
    if (first == confirmed.end()) return remove(id);
    last_known = *first;
  }
  const bool may_add = has_channels(last_known) && subscribers_.size() < kPeersMax;
  if (!may_add && !subscribers_.contains(id)) return;
  Subscriber& subscriber = subscribers_[id];
  if (has_channels(last_known)) subscriber.last = std::move(last_known);
  subscriber.confirmed = std::move(confirmed);
  if (!subscriber.confirmed.empty()) {
    subscriber.was_confirmed = true;
    subscriber.suspect_since.reset();
    deadlines_.stop(id);
  } else if (!subscriber.suspect_since) {
    subscriber.suspect_since = now;
    if (is_connected_) deadlines_.set(id, absent_at(id, subscriber));
  }
}

void SubscriberTable::remove(const Id& id) {
  subscribers_.erase(id);
  deadlines_.stop(id);
}

void SubscriberTable::remove_if_silent(Instant now, const Id& id) {
  const auto found = subscribers_.find(id);
  if (found == subscribers_.end() || !found->second.suspect_since) return;
  if (absent_at(id, found->second) <= now) remove(id);
}

void SubscriberTable::set_stopped(const Id& id, bool has_stopped) {
  const auto found = subscribers_.find(id);
  if (found != subscribers_.end()) found->second.has_stopped = has_stopped;
}

void SubscriberTable::set_connected(Instant now, bool is_connected) {
  if (std::exchange(is_connected_, is_connected) == is_connected) return;
  deadlines_ = {};
  if (!is_connected) return;
  const bool is_first = std::exchange(connected_at_, now) == Instant();
  for (auto& [id, subscriber] : subscribers_) {
    if (!subscriber.suspect_since) continue;
    // The hubs may have been unreachable for the subscriber, too. That is certain if this node is a
    // hub that has just started.
    const Instant earliest = is_first && !config_.hub ? now : now + kReconnectGrace;
    deadlines_.set(id, std::max(earliest, absent_at(id, subscriber)));
  }
}

// A subscriber that has lost its hubs may still have a path to this node.
Instant SubscriberTable::absent_at(const Id& id, const Subscriber& subscriber) const {
  const Session* session = find(id);
  const auto activity =
      session && !session->is_to_online_hub() ? session->last_activity() : std::nullopt;
  return *std::max(subscriber.suspect_since, activity) + config_.retain;
}

std::optional<Id> SubscriberTable::take_absent(Instant now,
                                               const std::function<bool(const Id&)>& is_listed) {
  while (const auto id = deadlines_.take_expired(now)) {
    const Subscriber& subscriber = subscribers_.at(*id);
    Instant deadline = absent_at(*id, subscriber);
    // A node that has never seen the subscriber online cannot tell whether the hub has restarted,
    // which gives the subscriber more time. It therefore leaves the decision to the hub. Hubs do
    // not, or they would keep each other's entries forever.
    if (!config_.hub && !subscriber.was_confirmed && is_listed(*id))
      deadline = std::max(deadline, now + kListingCheckInterval);
    if (deadline > now) {
      deadlines_.set(*id, deadline);
      continue;
    }
    remove(*id);
    return id;
  }
  return std::nullopt;
}

// Uses the union of the confirmed sets, so that a hub that lags behind cannot hide a subscription.
std::vector<ChannelDirectory::Listener> SubscriberTable::listeners(
    const KcpStreamKey& channel) const {
  std::vector<ChannelDirectory::Listener> out;
  wire::ChannelMatcher matcher({channel.kind, channel.channel});
  for (const auto& [id, subscriber] : subscribers_) {
    const bool matches_last = matcher.matches(subscriber.last->channels);
    const auto matches = [&, &last = subscriber.last](const ProfilePtr& profile) {
      return profile == last ? matches_last : matcher.matches(profile->channels);
    };
    const bool is_suspect = subscriber.confirmed.empty();
    if (is_suspect ? matches_last && !subscriber.has_stopped
                   : std::ranges::any_of(subscriber.confirmed, matches))
      out.push_back({id, is_suspect});
  }
  return out;
}

ProfilePtr SubscriberTable::last_profile(const Id& id) const {
  const auto found = subscribers_.find(id);
  return found == subscribers_.end() ? nullptr : found->second.last;
}

bool SubscriberTable::differs_from(const Id& id, const ProfilePtr& profile) const {
  const auto found = subscribers_.find(id);
  if (found == subscribers_.end() || found->second.has_stopped) return false;
  const auto differs = [&](const ProfilePtr& other) {
    return has_channels(other) && (!profile || other->channels != profile->channels);
  };
  return differs(found->second.last) || std::ranges::any_of(found->second.confirmed, differs);
}

}  // namespace ginnel::node
