#include "node/messaging/subscriptions.h"

namespace ginnel::node {

void Subscriptions::notify(const Id& from, const KcpStreamKey& kcp_stream) {
  if (kcp_stream.kind == KcpStreamKind::kRequests)
    return emit(RequestReady{from, kcp_stream.channel});
  emit(MessageReady{from, kcp_stream.channel});
}

void Subscriptions::add(const KcpStreamKey& kcp_stream) {
  ++counts_[kcp_stream];
  if (kcp_stream.is_stream()) return;  // incoming streams are not queued
  has_changed_ = true;
  if (loopback_.peek(kcp_stream)) notify(self_.id, kcp_stream);
  for (const auto& [handle, session] : sessions_.all()) {
    if (session->id && session->messages.channels &&
        session->messages.channels->has_message(kcp_stream)) {
      notify(*session->id, kcp_stream);
    }
  }
}

void Subscriptions::remove(const KcpStreamKey& kcp_stream) {
  const auto it = counts_.find(kcp_stream);
  if (it != counts_.end() && --it->second == 0) counts_.erase(it);
  has_changed_ = true;
}

void Subscriptions::add_all() {
  ++wildcard_count_;
  notify_queued(KcpStreamKind::kMessages);
}

void Subscriptions::notify_queued(KcpStreamKind kind) {
  for (const KcpStreamKey& kcp_stream : loopback_.readable()) {
    if (kcp_stream.kind == kind && contains(kcp_stream)) notify(self_.id, kcp_stream);
  }
  for (const auto& [handle, session] : sessions_.all()) {
    if (!session->id || !session->messages.channels) continue;
    for (const KcpStreamKey& kcp_stream : session->messages.channels->readable_streams()) {
      if (kcp_stream.kind == kind && contains(kcp_stream)) notify(*session->id, kcp_stream);
    }
  }
}

std::vector<ChannelDirectory::Listener> Subscriptions::listeners(
    const KcpStreamKey& kcp_stream) const {
  auto out = channels_->listeners(kcp_stream);
  std::erase_if(out, [&](const ChannelDirectory::Listener& listener) {
    return !directory_.find(listener.id) || !admission_->is_allowed(listener.id) ||
           acl_->check_stream(self_.id, listener.id, kcp_stream);
  });
  if (counts_.contains(kcp_stream)) out.push_back({self_.id});
  return out;
}

void Subscriptions::advertise(Instant now) {
  constexpr Nanoseconds kAdvertiseInterval = 200ms;
  constexpr Nanoseconds kAdvertiseRetry = 5s;
  if (quiet_until_ && now < *quiet_until_) return;
  quiet_until_.reset();
  if (!has_changed_) return;
  std::vector<KcpStreamKey> keys;
  for (const auto& [key, count] : counts_) {
    if (!key.is_stream() && key.channel != kWgClientChannel) keys.push_back(key);
  }
  has_changed_ = !channels_->advertise(now, keys);
  quiet_until_ = now + (has_changed_ ? kAdvertiseRetry : kAdvertiseInterval);
}

}  // namespace ginnel::node
