#include "node/routing/wg_clients/client_endpoint_cache.h"

#include "base/token_bucket.h"
#include "node/core/persistent_state.h"
#include "proto/records/codec.h"

namespace ginnel::node {
namespace {

constexpr TokenBucket kClientEndpointSaveLimit{ClientEndpointCache::kSaveBurst,
                                               ClientEndpointCache::kSaveInterval};
// WireGuard retransmits after 5 s, which would make one lost packet a noticeable outage. This still
// leaves a slow mobile link the time to respond.
constexpr Nanoseconds kResumeRetryDelay = 1s;

}  // namespace

// The daemon sets up the host before it sends anything, which can take longer than the retry delay.
// The handshakes therefore wait for the first timeout, or the retry would leave with the original.
void ClientEndpointCache::start(Instant now, ConstBytes stored) {
  entries_ = records::decode<Entries>(stored).value_or(Entries());
  if (remove_closed()) schedule_save(now);
  if (!entries_.empty()) resume_at_ = now;
}

void ClientEndpointCache::resume(Instant now, Session& session, const Entry& entry) {
  // An endpoint in ginnel.toml takes precedence, because the operator may have just changed it.
  const wireguard::Route route{kSocket, entry.remote};
  if (!session.route) session_control_->set_route(now, session, route);
  if (session.route == route) sources_.handle_authenticated(now, session, route, entry.source);
  device_.start_handshake(now, session.handle);
  device_.retransmit_by(session.handle, now + kResumeRetryDelay);
}

void ClientEndpointCache::review(Instant now, const Session& session) {
  const std::optional<Endpoint> remote = session.udp_endpoint();
  if (session.has_key_pair && remote) {
    const Entry current{*remote, sources_.for_data(*remote)};
    if (std::exchange(entries_[session.key], current) != current) schedule_save(now);
  } else if (!resume_at_ && now >= resume_until_) {
    // The client is gone, and its address may be somebody else's by the next start.
    if (entries_.erase(session.key) > 0) schedule_save(now);
  }
}

Session* ClientEndpointCache::find_tunnel(const crypto::SessionPublic& key) const {
  const auto handle = device_.find_peer(key);
  Session* session = handle ? find(*handle) : nullptr;
  return session && session->wg_client ? session : nullptr;
}

// Returns true if an entry was removed.
bool ClientEndpointCache::remove_closed() {
  return std::erase_if(entries_, [&](const auto& entry) { return !find_tunnel(entry.first); }) > 0;
}

void ClientEndpointCache::schedule_save(Instant now) {
  if (!save_at_) save_at_ = std::max(now, kClientEndpointSaveLimit.next_allowed(save_bucket_));
}

void ClientEndpointCache::handle_timeout(Instant now) {
  if (std::exchange(resume_at_, std::nullopt)) {
    resume_until_ = now + kResumeTime;
    for (const auto& [key, entry] : entries_) {
      Session* session = find_tunnel(key);
      if (session && !session->has_key_pair) resume(now, *session, entry);
    }
  }
  if (!save_at_ || now < *save_at_) return;
  kClientEndpointSaveLimit.try_consume(now, save_bucket_);
  flush();
}

void ClientEndpointCache::flush() {
  const bool has_removed = remove_closed();
  if (!save_at_ && !has_removed) return;
  save_at_.reset();
  out_.store(kClientEndpointsRecord, entries_.empty() ? ByteVector() : records::encode(entries_));
}

}  // namespace ginnel::node
