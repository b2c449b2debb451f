#include "node/core/session_state/session_table.h"

#include <algorithm>

#include "node/core/route.h"

namespace ginnel::node {
namespace {

// `handles` must not be empty.
wireguard::PeerHandle next_in_cycle(const std::set<wireguard::PeerHandle>& handles,
                                    wireguard::PeerHandle last) {
  const auto next = handles.upper_bound(last);
  return next == handles.end() ? *handles.begin() : *next;
}

// A session that has just been given a large message has no backlog yet, but its turn is as long.
bool may_send_burst(Instant now, const Session& session) {
  return session.has_backlog(now) ||
         (session.has_streams() && session.messages.channels->outstanding() > kSparseBytesMax);
}

}  // namespace

Session* SessionTable::find(wireguard::PeerHandle handle) const {
  if (last_found_ && last_found_->handle == handle) return last_found_;
  const auto it = all_.find(handle);
  return it == all_.end() ? nullptr : last_found_ = it->second.get();
}

Session* SessionTable::find(const Id& id) const {
  const auto it = by_id_.find(id);
  return it == by_id_.end() ? nullptr : find(it->second);
}

Session* SessionTable::find(wireguard::ReceiverIndex index) const {
  const auto it = by_index_.find(index);
  return it == by_index_.end() ? nullptr : find(it->second);
}

Session* SessionTable::find(const wireguard::Route& route) const {
  const auto it = by_route_.find(route);
  return it == by_route_.end() ? nullptr : find(it->second);
}

std::size_t SessionTable::live_count() const {
  return static_cast<std::size_t>(
      std::ranges::count_if(all_, [](const auto& entry) { return entry.second->has_key_pair; }));
}

Session& SessionTable::add(wireguard::PeerHandle handle, const crypto::SessionPublic& key,
                           bool may_be_forgotten) {
  const std::uint64_t epoch = own_epoch_ + (may_be_forgotten ? forgotten_ : 0);
  Session& out = *all_.emplace(handle, std::make_unique<Session>(handle, key, epoch)).first->second;
  out.traffic->peer = handle;
  out.traffic->active_peers = active_;
  return out;
}

void SessionTable::forget(const Id& id) {
  losses_.erase(id);
  epoch_histories_.erase(id);
  ++forgotten_;
}

EpochHistory SessionTable::epoch_history(const Id& id) const {
  const auto it = epoch_histories_.find(id);
  return it == epoch_histories_.end() ? EpochHistory{} : it->second;
}

void SessionTable::close(Session& session) {
  if (std::exchange(session.is_closed, true)) return;
  session.has_key_pair = false;
  session.key_pairs.clear();
  retire(std::move(session.path.agent));
  retire(std::move(session.repair));
  if (session.id && session.hello.was_ever_accepted())
    epoch_histories_[*session.id] = session.hello.extend(epoch_history(*session.id));

  const wireguard::PeerHandle handle = session.handle;
  if (is_bound(session)) by_id_.erase(*session.id);
  unindex_route(session);
  mark_idle(handle);
  deadlines_.stop(handle);
  hubs_.erase(handle);
  unindex_wg_client(session);
  last_found_ = nullptr;
  retire(std::move(all_.extract(handle).mapped()));
}

void SessionTable::retire(std::shared_ptr<void> object) {
  if (object) retired_.push_back(std::move(object));
}

void SessionTable::bind(Session& session, const Id& id) {
  if (session.is_closed) return;
  session.id = id;
  by_id_[id] = session.handle;
}

void SessionTable::set_route(Session& session, const wireguard::Route& route) {
  if (session.is_closed) return;
  unindex_route(session);
  session.route = route;
  by_route_[route] = session.handle;
}

void SessionTable::unindex_route(const Session& session) {
  if (session.route && find(*session.route) == &session) by_route_.erase(*session.route);
}

bool SessionTable::is_bound(const Session& session) const {
  if (!session.id) return false;
  const auto it = by_id_.find(*session.id);
  return it != by_id_.end() && it->second == session.handle;
}

void SessionTable::add_key_pair(Session& session, wireguard::KeyPair* key_pair) {
  if (session.is_closed) return;
  session.key_pairs.push_back(key_pair);
  by_index_[key_pair->local_index()] = session.handle;
}

void SessionTable::retire_key_pair(wireguard::PeerHandle handle,
                                   const wireguard::KeyPair* key_pair) {
  if (Session* session = find(handle)) {
    std::erase(session->key_pairs, key_pair);
    // The session was idle for three times REJECT_AFTER_TIME (WireGuard section 6.3): the next
    // packet needs a new handshake.
    if (session->key_pairs.empty()) session->has_key_pair = false;
  }
  by_index_.erase(key_pair->local_index());
}

void SessionTable::set_hub_link(Session& session, std::unique_ptr<HubLink> link) {
  session.hub.link = std::move(link);
  session.hub.dialer = std::make_unique<HubDialer>();
  if (!session.is_closed) hubs_.emplace(session.handle, &session);
}

void SessionTable::set_wg_client(Session& session, std::unique_ptr<WgClientConfig> client) {
  session.wg_client = std::move(client);
  if (session.is_closed) return;
  wg_clients_.emplace(session.handle, &session);
  wg_client_names_.emplace(session.wg_client->name, &session);
  for (const Prefix& range : session.wg_client->allowed)
    (range.is_host() ? wg_client_hosts_ : wg_client_subnets_).emplace(range, &session);
}

void SessionTable::unindex_wg_client(const Session& session) {
  if (wg_clients_.erase(session.handle) == 0) return;
  wg_client_names_.erase(session.wg_client->name);
  for (const Prefix& range : session.wg_client->allowed)
    (range.is_host() ? wg_client_hosts_ : wg_client_subnets_).erase(range);
}

Session* SessionTable::find_wg_client(std::string_view name) const {
  const auto found = wg_client_names_.find(name);
  return found == wg_client_names_.end() ? nullptr : found->second;
}

Session* SessionTable::find_wg_client(const Prefix& range) const {
  const auto& ranges = range.is_host() ? wg_client_hosts_ : wg_client_subnets_;
  const auto found = ranges.find(range);
  return found == ranges.end() ? nullptr : found->second;
}

Session* SessionTable::find_wg_client(const Address& address) const {
  Session* best = find_wg_client(Prefix::host(address));
  if (best) return best;
  int best_length = -1;
  for (const auto& [range, session] : wg_client_subnets_) {
    if (range.length <= best_length || !range.contains(address)) continue;
    best = session;
    best_length = range.length;
  }
  return best;
}

void SessionTable::remove_hub_link(Session& session) {
  retire(std::move(session.hub.link));
  retire(std::move(session.hub.dialer));
  hubs_.erase(session.handle);
}

void SessionTable::expedite(const Session& session, Urgency urgency) {
  if (session.is_closed) return;
  wake(session);
  urgent_[session.handle] = std::max(urgent_[session.handle], urgency);
}

void SessionTable::handle_urgent_sent(const Session& session) {
  const auto it = urgent_.find(session.handle);
  if (it == urgent_.end() || it->second == Urgency::kStreams) return;
  if (session.frames.empty() && session.outgoing_fragments.empty()) urgent_.erase(it);
}

std::optional<SendTurn> SessionTable::next_ready(Instant now) {
  if (is_turn_spent()) return std::nullopt;
  polls_ = ready_.size() > kFewSessions ? polls_ + 1 : 0;
  if (ready_.empty()) return std::nullopt;
  Session* const next = find(next_in_cycle(ready_, last_served_));
  woken_.erase(next->handle);
  // Overtaking pays only if the next turn can be long. A session that answers a request would
  // otherwise wait for a burst of every session that is sending a file.
  if (woken_.empty() || overtakers_ == kOvertakersMax || !may_send_burst(now, *next)) {
    overtakers_ = 0;
    last_served_ = next->handle;
    return SendTurn{next, SendTurn::Scope::kAll};
  }
  ++overtakers_;
  last_overtaker_ = next_in_cycle(woken_, last_overtaker_);
  woken_.erase(last_overtaker_);
  Session* const woken = find(last_overtaker_);
  return SendTurn{woken,
                  may_send_burst(now, *woken) ? SendTurn::Scope::kSparse : SendTurn::Scope::kAll};
}

void SessionTable::set_deadline(const Session& session, std::optional<Instant> at) {
  if (session.is_closed || at == deadlines_.deadline(session.handle)) return;
  if (at) deadlines_.set(session.handle, *at);
  if (!at) deadlines_.stop(session.handle);
}

std::vector<Session*> SessionTable::take_active() {
  std::vector<Session*> out;
  const auto take = [&](Session* session) {
    if (session && session->traffic->clear_active()) out.push_back(session);
  };
  if (const auto listed = active_->take()) {
    for (const wireguard::PeerHandle handle : *listed) take(find(handle));
  } else {
    for (const auto& [handle, session] : all_) take(session.get());
  }
  return out;
}

bool SessionTable::send_control(Session& session, wire::ControlType type, ConstBytes body) {
  if (!session.has_streams()) return false;
  if (!session.messages.channels->send_control(type, body)) {
    drop_frame(session);
    return false;
  }
  wake(session);
  return true;
}

std::size_t SessionTable::control_outstanding(const Session& session, std::uint32_t number) {
  return session.has_streams() ? session.messages.channels->control_outstanding(number) : 0;
}

Instant SessionTable::last_progress(const Id& peer, std::string_view channel) const {
  const Session* session = find(peer);
  if (!session || !session->has_streams()) return {};
  return session->messages.channels->last_progress(channel);
}

bool SessionTable::push_frame(Session& session, ByteVector frame) {
  if (session.is_closed) return false;
  if (frame.empty() || session.frames.size() >= kSessionFramesMax) {
    drop_frame(session);
    return false;
  }
  wake(session);
  session.frames.push_back(std::move(frame));
  return true;
}

void SessionTable::push_long_frame(Session& session, ConstBytes frame) {
  if (frame.size() <= kSafePlaintextBytes) return void(push_frame(session, to_vector(frame)));
  // The longest frames would need too many fragments of the safe size.
  const std::size_t needed =
      wire::kFrameHeaderBytes + wire::kFragmentHeaderBytes + frame.size() / wire::kFragmentsMax + 1;
  if (session.outgoing_fragments.size() >= kSessionFramesMax) return drop_frame(session);
  push_fragments(session, frame, std::max(kSafePlaintextBytes, needed));
  wake(session);
}

void SessionTable::push_fragments(Session& session, ConstBytes plaintext, std::size_t max_bytes) {
  const auto fragments = wire::split(plaintext, session.next_fragment++, max_bytes);
  if (!fragments) drop_frame(session);
  for (const wire::Fragment& fragment : fragments.value_or(wire::Fragments())) {
    ByteVector bytes(max_bytes);
    bytes.resize(wire::write_frame(fragment, bytes));
    session.outgoing_fragments.push_back(std::move(bytes));
  }
}

std::vector<Prefix> SessionTable::wg_client_prefixes() const {
  std::vector<Prefix> out;
  for (const auto& [handle, session] : wg_clients_) {
    out.insert(out.end(), session->wg_client->allowed.begin(), session->wg_client->allowed.end());
  }
  return out;
}

Losses SessionTable::losses(const Id& id) const {
  const auto it = losses_.find(id);
  return it == losses_.end() ? Losses() : it->second;
}

const Session& SessionTable::first_hop(const Session& session) const {
  const Session* out = &session;
  const std::optional<wireguard::Route>* route = &session.route;
  for (std::size_t i = 0; i < kRelaysMax && *route && is_relay_path((*route)->path); ++i) {
    if (const Session* hub = find(relay_hub((*route)->path))) out = hub;
    route = &out->default_route();
  }
  return *out;
}

bool SessionTable::is_signaling_only(const Session& session) const {
  if (!session.route || !is_relay_path(session.route->path)) return false;
  const Session* via = find(relay_hub(session.route->path));
  return via && (via->path.relay_rate == 0 || first_hop(*via).path.relay_rate == 0);
}

}  // namespace ginnel::node
