#include "node/discovery/channel_log.h"

#include "base/timers.h"
#include "proto/wire/signing.h"

namespace ginnel::node {
namespace {

// Every change is sent to all nodes. An owner that exceeds the rate delays only its own changes.
constexpr Nanoseconds kChannelTokenInterval = 200ms;
constexpr std::size_t kChannelBytesPerToken = std::size_t{8} << 10;
constexpr TokenBucket kChannelChangeLimit{64, kChannelTokenInterval};

}  // namespace

void ChannelLog::set(const Id& owner, SharedBytes channels) {
  Entry& entry = entries_[owner];
  entry.channels = std::move(channels);
  entry.has_changed = true;
}

std::optional<Instant> ChannelLog::publish(Instant now, Completeness completeness,
                                           const std::function<bool(const Id&)>& is_absent) {
  const auto is_removed = [&](const Id& id) { return id != self_.id && !directory_.find(id); };
  std::erase_if(order_, [&](const auto& entry) { return is_removed(entry.second); });
  std::erase_if(entries_, [&](const auto& entry) { return is_removed(entry.first); });
  std::erase_if(followers_, [&](const auto& entry) { return is_removed(entry.first); });
  completeness_ = completeness;

  std::optional<Instant> due;
  for (auto& [owner, entry] : entries_) {
    const bool was_absent = entry.is_absent;
    entry.is_absent = !entry.channels.empty() && is_absent(owner);
    if (was_absent && !entry.is_absent) entry.has_changed = true;
    if (!entry.has_changed) continue;
    if (!kChannelChangeLimit.try_consume(now, entry.bucket)) {
      due = earlier(due, kChannelChangeLimit.next_allowed(entry.bucket));
      continue;
    }
    const auto extra_tokens = static_cast<int>(entry.channels.size() / kChannelBytesPerToken);
    entry.bucket = entry.bucket + kChannelTokenInterval * extra_tokens;
    entry.has_changed = false;
    order_.erase(entry.position);
    entry.position = ++last_position_;
    order_.emplace(entry.position, owner);
  }
  for (const auto& [id, follower] : followers_) {
    if (follower.position == last_position_ && !follower.pending_sync) continue;
    if (const Session* session = find(id)) wake(*session);
  }
  return due;
}

void ChannelLog::handle_sync(const Session& session, const wire::ChannelSync& sync) {
  Follower& follower = followers_[*session.id];
  if (follower.epoch != session.hello.peer_epoch()) follower = {session.hello.peer_epoch()};
  follower.pending_sync = sync.sequence;
  wake(session);
}

void ChannelLog::pump(Session& session) {
  const auto found = followers_.find(*session.id);
  if (found == followers_.end()) return;
  Follower& follower = found->second;
  if (follower.position == last_position_ && !follower.pending_sync) return;
  if (follower.epoch != session.hello.peer_epoch() || !peers_.find(*session.id)) return;

  for (auto it = order_.upper_bound(follower.position); it != order_.end(); ++it) {
    if (!send_entry(session, it->second)) return;
    follower.position = it->first;
  }
  follower.position = last_position_;
  if (!follower.pending_sync || completeness_ == Completeness::kWaiting) return;
  const wire::ChannelSynced synced{*follower.pending_sync, completeness_ == Completeness::kPartial};
  if (!sessions_.send_control(session, wire::ControlType::kChannelSynced, wire::to_bytes(synced)))
    return;
  follower.pending_sync.reset();
}

// In a large network, a set follows its owner's peer table entry and omits the certificate. The
// table lacks an owner that is briefly offline.
bool ChannelLog::send_entry(Session& session, const Id& owner) {
  const Entry& entry = entries_.at(owner);
  if (entry.is_absent || owner == session.id) return true;
  if (SessionTable::control_outstanding(session) >= kChannelBacklogBytes) return false;
  const RegisteredNode* listed = peers_.is_inline() ? nullptr : peers_.find(owner);
  if (listed && !peers_.has_sent(*session.id, *listed)) return false;
  const Peer* peer = entry.channels.empty() || listed ? nullptr : directory_.find(owner);
  const ConstBytes chain = peer ? ConstBytes(peer->record.chain) : ConstBytes();
  return sessions_.send_control(session, wire::ControlType::kChannelList,
                                wire::encode_channel_list({owner, chain, entry.channels}));
}

}  // namespace ginnel::node
