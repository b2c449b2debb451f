#include "node/discovery/channel_discovery.h"

#include "base/timers.h"
#include "node/hub_server/enrollment_server.h"
#include "proto/wire/signing.h"

namespace ginnel::node {
namespace {

// After a partial response, a node has this long to reach the other hubs, if need be by relay.
// Waiting indefinitely would let a member block all publishers by registering with only one hub.
constexpr Nanoseconds kOtherHubsTimeout = 10s;

bool awaits_certificates(const Session* hub) {
  return hub && hub->is_to_hub() && hub->peer_table().is_awaiting();
}

}  // namespace

void ChannelDiscovery::start(Instant now, ConstBytes stored, bool is_only_node) {
  stored_ = to_vector(stored);
  for (Reader r(stored); r.ok() && r.remaining() >= wire::kIdBytes;) {
    if (const auto id = wire::read_id(r)) awaited_.insert(*id);
  }
  started_at_ = now;
  was_complete_ = is_only_node && awaited_.empty() && !knows_hubs();
  if (!config_.hub) return;
  log_.set(self_.id, own_);  // replaces that of the previous incarnation
  review_at_ = now;
}

void ChannelDiscovery::advertise(Instant now, const std::vector<KcpStreamKey>& channels) {
  std::vector<wire::ChannelName> names;
  for (const KcpStreamKey& key : channels) names.push_back({key.kind, key.channel});
  SharedBytes set(wire::make_channel_set(names));
  if (set == own_) return;
  own_ = std::move(set);
  for (auto& [id, hub] : hubs_) hub.has_sent_set = false;
  for (const auto& [handle, session] : sessions_.hubs()) wake(*session);
  if (config_.hub) {
    log_.set(self_.id, own_);
    schedule_review(now);
  }
}

// --- Coverage

ChannelDirectory::Coverage ChannelDiscovery::coverage(Instant now) const {
  if (has_synced_hub(now)) return Coverage::kCurrent;
  if (was_complete_)
    return is_connected(now) || !knows_hubs() ? Coverage::kCurrent : Coverage::kStale;
  // A hub whose nodes are all gone must still be able to publish to itself.
  const bool is_abandoned = config_.hub && !connected_at_ && now >= started_at_ + kReconnectGrace;
  return is_abandoned ? Coverage::kStale : Coverage::kUnknown;
}

bool ChannelDiscovery::has_synced_hub(Instant now) const {
  return std::ranges::any_of(hubs_, [&](const auto& entry) {
    const auto& [id, hub] = entry;
    const Session* session = hub.current_at && *hub.current_at <= now ? find(id) : nullptr;
    return session && session->is_to_online_hub() && !hub.awaits_certificates;
  });
}

// Whether the silence of a subscriber is its own outage rather than ours.
bool ChannelDiscovery::is_connected(Instant now) const {
  return hub_.registered_count() > 0 || has_last_node_left_ || has_synced_hub(now);
}

// --- Messages

void ChannelDiscovery::pump(Session& session) {
  if (!session.id || !session.has_streams()) return;
  if (session.is_to_online_hub()) send_to_hub(session);
  log_.pump(session);
}

void ChannelDiscovery::send_to_hub(Session& session) {
  HubSync& hub = hubs_[*session.id];
  if (!hub.has_sent_set && SessionTable::control_outstanding(session) < kChannelBacklogBytes) {
    hub.has_sent_set = sessions_.send_control(session, wire::ControlType::kChannelList,
                                              wire::encode_channel_list({self_.id, {}, own_}));
  }
  if (hub.sequence) return;
  const wire::ChannelSync sync{++last_sequence_};
  if (sessions_.send_control(session, wire::ControlType::kChannelSync, wire::to_bytes(sync)))
    hub.sequence = sync.sequence;
}

void ChannelDiscovery::handle_list(Instant now, const Session& session, ConstBytes body) {
  const auto list = out_.parsed(wire::parse_channel_list(body));
  if (!list || list->owner == self_.id) return;
  const bool is_own_list = config_.hub && list->owner == session.id;
  if (is_own_list || session.id->is_hub()) apply(now, *session.id, *list);
}

void ChannelDiscovery::apply(Instant now, const Id& source, const wire::ChannelList& list) {
  const SharedBytes set(list.set);
  table_.set(now, source, list.owner, set, list.chain);
  if (config_.hub && source == list.owner) {
    // A node that has never subscribed causes no traffic to the others.
    const bool was_subscriber = awaited_.erase(source) > 0 || log_.contains(source);
    if (!was_subscriber && set.empty()) return;
    log_.set(source, set);
  }
  schedule_review(now);
}

void ChannelDiscovery::handle_sync(const Session& session, ConstBytes body) {
  if (const auto sync = out_.parsed(wire::parse_channel_sync(body)))
    log_.handle_sync(session, *sync);
}

void ChannelDiscovery::handle_synced(Instant now, const Session& session, ConstBytes body) {
  const auto synced = out_.parsed(wire::parse_channel_synced(body));
  HubSync& hub = hubs_[*session.id];
  if (!synced || hub.sequence != synced->sequence) return;
  hub.current_at = synced->is_partial ? now + kOtherHubsTimeout : now;
  hub.awaits_certificates = awaits_certificates(&session);
  schedule_review(now);
}

void ChannelDiscovery::handle_goodbye(Instant now, const Session& session, ConstBytes body) {
  if (!wire::parse_goodbye(body)) return;
  const Id& id = *session.id;
  if (config_.hub) apply(now, id, {id, {}, {}});
  table_.set_left(id, true);
  if (hub_.is_registered(id)) has_last_node_left_ = hub_.registered_count() == 1;
}

// --- Node events

void ChannelDiscovery::handle_session_up(Instant now, const Session& session) {
  const Id& id = *session.id;
  table_.set_left(id, false);
  if (id.is_hub()) {
    if (hubs_[id].epoch != session.hello.peer_epoch()) table_.remove_source(id);
    hubs_[id] = {session.hello.peer_epoch()};
  }
  schedule_review(now);
}

void ChannelDiscovery::handle_hubs_changed(Instant now) {
  for (auto& [id, hub] : hubs_) {
    const Session* session = find(id);
    if (!session || !session->is_to_online_hub()) hub = {hub.epoch};
  }
  schedule_review(now);
}

void ChannelDiscovery::handle_resume(Instant now) {
  for (auto& [id, hub] : hubs_) hub = {hub.epoch};
  schedule_review(now);
}

// A review visits every subscriber and may send a packet to every node, so changes are coalesced
// like those of the peer table.
void ChannelDiscovery::schedule_review(Instant now) {
  review_at_ = earlier(review_at_, std::max(now, quiet_until_));
}

void ChannelDiscovery::handle_timeout(Instant now) {
  if (!review_at_ || *review_at_ > now) return;
  quiet_until_ =
      now + std::max(kCoalesceInterval, kCoalesceIntervalPerNode * std::ssize(hub_.registered()));
  if (hub_.registered_count() > 0) has_last_node_left_ = false;
  for (auto& [id, hub] : hubs_) hub.awaits_certificates &= awaits_certificates(find(id));
  if (has_synced_hub(now)) was_complete_ = true;
  std::erase_if(hubs_, [&](const auto& entry) { return !directory_.find(entry.first); });

  std::optional<Instant> next = table_.review(now, is_connected(now));
  for (const auto& [id, hub] : hubs_) {
    if (hub.current_at > now) next = earlier(next, hub.current_at);
  }
  if (config_.hub) {
    next = earlier(next, await_subscribers(now));
    next = earlier(next, publish(now));
  }
  review_at_.reset();
  if (next) schedule_review(*next);
}

// --- Hubs

// A hub that has just started waits for its former subscribers, and briefly for new ones. Returns
// the end of the wait.
std::optional<Instant> ChannelDiscovery::await_subscribers(Instant now) {
  if (!connected_at_ && is_connected(now)) connected_at_ = now;
  const bool expects_nodes = !awaited_.empty() || knows_hubs();
  if (!was_complete_ && expects_nodes && !connected_at_) return std::nullopt;
  if (!was_complete_) {
    const Instant end = (expects_nodes ? *connected_at_ : started_at_) +
                        (awaited_.empty() ? kResyncDuration : kReconnectGrace);
    if (now < end) return end;
  }
  was_complete_ = true;
  awaited_.clear();
  return std::nullopt;
}

std::optional<Instant> ChannelDiscovery::publish(Instant now) {
  using Completeness = ChannelLog::Completeness;
  Completeness completeness = Completeness::kComplete;
  std::set<Id> subscribers = awaited_;
  for (const Id& id : table_.listed()) {
    subscribers.insert(id);
    if (table_.is_indirect(id)) completeness = Completeness::kPartial;
  }
  if (table_.has_clock_conflict()) completeness = Completeness::kPartial;
  if (!was_complete_) completeness = Completeness::kWaiting;

  ByteVector record(subscribers.size() * wire::kIdBytes);
  Writer w(record);
  for (const Id& id : subscribers) wire::write_id(w, id);
  if (record != stored_) out_.store("subscribers", stored_ = std::move(record));
  return log_.publish(now, completeness, [&](const Id& id) { return table_.is_absent(id); });
}

}  // namespace ginnel::node
