#include "node/discovery/subscriber_table.h"

#include "base/timers.h"
#include "node/hub_client/table_reset.h"

namespace ginnel::node {
namespace {

constexpr Nanoseconds kClockConflictRetry = 5s;

}  // namespace

void SubscriberTable::set(Instant now, const Id& source, const Id& owner, SharedBytes channels,
                          ConstBytes chain) {
  const bool is_new = !subscribers_.contains(owner);
  if (is_new && (channels.empty() || subscribers_.size() >= kPeersMax)) return;
  Subscriber& subscriber = subscribers_[owner];
  if (subscriber.last != channels) subscriber.last = std::move(channels);  // equal sets are shared
  subscriber.sets[source] = subscriber.last;
  subscriber.has_left = false;
  clock_conflicts_.erase(owner);
  subscriber.is_rejected =
      !subscriber.last.empty() && !directory_.find(owner) && !admit(now, owner, chain);
  subscriber.lacks_certificate = subscriber.is_rejected && chain.empty();
  admit_from_tables(now, owner, subscriber);
}

// Finds out whether a clock conflict is what keeps a listed owner out of the directory.
void SubscriberTable::admit_from_tables(Instant now, const Id& owner, Subscriber& subscriber) {
  if (!subscriber.lacks_certificate) return;
  for (const auto& [handle, hub] : sessions_.hubs()) {
    const auto entry = hub->peer_table().entries().find(owner);
    if (entry == hub->peer_table().entries().end() || entry->second.chain.empty()) continue;
    subscriber.lacks_certificate = false;
    if (!directory_.find(owner) && admit(now, owner, entry->second.chain))
      reset_peer_tables(sessions_);
    return;
  }
}

bool SubscriberTable::admit(Instant now, const Id& owner, ConstBytes chain) {
  const auto record = admission_->admit(now, chain);
  if (record) {
    if (record->id != owner || !mutable_directory_.set_record(*record)) return false;
    out_.forwarding_changed(owner);
    return true;
  }
  if (record.error().code == wire::RejectCode::kCertificateExpired)
    clock_conflicts_.emplace(owner, chain);
  return false;
}

void SubscriberTable::retry_clock_conflicts(Instant now) {
  retry_at_ = now + kClockConflictRetry;
  for (const auto& [owner, chain] : std::exchange(clock_conflicts_, {})) {
    if (!directory_.find(owner) && !admit(now, owner, chain)) continue;
    // The owner's peer table entries were rejected as well.
    reset_peer_tables(sessions_);
  }
}

void SubscriberTable::remove_source(const Id& source) {
  for (auto& [id, subscriber] : subscribers_) subscriber.sets.erase(source);
}

void SubscriberTable::set_left(const Id& owner, bool has_left) {
  const auto found = subscribers_.find(owner);
  if (found != subscribers_.end()) found->second.has_left = has_left;
}

bool SubscriberTable::is_confirmed(const Id& source, const Id& owner) const {
  if (source == owner) {
    const Session* session = find(owner);
    return registered_->is_registered(owner) || (session && session->is_to_online_hub());
  }
  const Peer* peer = directory_.find(owner);
  return peer && peer->hubs.contains(source);
}

std::optional<Instant> SubscriberTable::review(Instant now, bool is_connected) {
  if (is_connected && !is_connected_ && std::exchange(was_ever_connected_, true))
    reconnected_at_ = now;
  is_connected_ = is_connected;
  if (now >= retry_at_) retry_clock_conflicts(now);
  for (auto& [id, subscriber] : subscribers_) admit_from_tables(now, id, subscriber);

  std::erase_if(subscribers_, [&](const auto& entry) {
    const Subscriber& subscriber = entry.second;
    if (!directory_.find(entry.first)) return !subscriber.is_rejected;
    const auto is_empty = [](const auto& copy) { return copy.second.empty(); };
    return subscriber.last.empty() && std::ranges::all_of(subscriber.sets, is_empty);
  });
  std::optional<Instant> next = has_clock_conflict() ? std::optional(retry_at_) : std::nullopt;
  for (auto& [id, subscriber] : subscribers_)
    next = earlier(next, update_presence(now, id, subscriber));
  return next;
}

// Returns the time at which the subscriber becomes absent.
std::optional<Instant> SubscriberTable::update_presence(Instant now, const Id& id,
                                                        Subscriber& subscriber) {
  const Peer* peer = directory_.find(id);
  if (!peer) return std::nullopt;
  subscriber.is_rejected = false;
  for (const auto& [source, channels] : subscriber.sets) {
    if (!is_confirmed(source, id)) continue;
    subscriber.last = channels;
    subscriber.suspect_since.reset();
    subscriber.is_absent = false;
    return std::nullopt;
  }
  if (!subscriber.suspect_since) subscriber.suspect_since = now;
  Instant deadline = *subscriber.suspect_since + config_.retain;
  // The hubs may have been unreachable for the subscriber, too.
  if (reconnected_at_ && !subscriber.is_absent && *subscriber.suspect_since <= *reconnected_at_)
    deadline = std::max(deadline, *reconnected_at_ + kReconnectGrace);
  // A subscriber that has lost its hubs may still have a path to this node.
  const Session* session = peer->is_online() ? nullptr : find(id);
  if (session && !session->is_to_online_hub() && session->last_activity())
    deadline = std::max(deadline, *session->last_activity() + config_.retain);
  subscriber.is_absent = now >= deadline && (is_connected_ || subscriber.is_absent);
  return is_connected_ && now < deadline ? std::optional(deadline) : std::nullopt;
}

// Uses the union of the confirmed sets, so that a hub that lags behind cannot hide a subscription.
std::vector<ChannelDirectory::Listener> SubscriberTable::listeners(
    const KcpStreamKey& channel) const {
  std::vector<ChannelDirectory::Listener> out;
  wire::ChannelMatcher matcher({channel.kind, channel.channel});
  for (const auto& [id, subscriber] : subscribers_) {
    const bool matches_last = matcher.matches(subscriber.last);
    const auto matches = [&, last = subscriber.last.begin()](const auto& copy) {
      return copy.second.begin() == last ? matches_last : matcher.matches(copy.second);
    };
    if (!matches_last && std::ranges::none_of(subscriber.sets, matches)) continue;
    bool is_suspect = true, is_listed = false;
    for (const auto& copy : subscriber.sets) {
      if (!is_confirmed(copy.first, id)) continue;
      is_suspect = false;
      is_listed = is_listed || matches(copy);
    }
    if (is_suspect) is_listed = matches_last && !subscriber.is_absent && !subscriber.has_left;
    if (!is_listed) continue;
    const bool is_known = directory_.find(id) != nullptr;
    if (is_known || clock_conflicts_.contains(id)) out.push_back({id, is_suspect, !is_known});
  }
  return out;
}

bool SubscriberTable::is_absent(const Id& owner) const {
  const auto found = subscribers_.find(owner);
  return found != subscribers_.end() && found->second.is_absent;
}

std::vector<Id> SubscriberTable::listed() const {
  std::vector<Id> out;
  for (const auto& [id, subscriber] : subscribers_) {
    if (!subscriber.last.empty() && !subscriber.is_absent && !subscriber.is_rejected)
      out.push_back(id);
  }
  return out;
}

bool SubscriberTable::is_indirect(const Id& owner) const {
  const Subscriber& subscriber = subscribers_.at(owner);
  const auto own = subscriber.sets.find(owner);
  return own == subscriber.sets.end() || own->second != subscriber.last;
}

}  // namespace ginnel::node
