#include "node/session/sessions.h"

#include <algorithm>

#include "node/route.h"

namespace ginnel::node {

Session* Sessions::find(wg::PeerHandle handle) const {
  if (last_found_ && last_found_->handle == handle) return last_found_;
  const auto it = all_.find(handle);
  return it == all_.end() ? nullptr : last_found_ = it->second.get();
}

Session* Sessions::find(const Id& id) const {
  const auto it = by_id_.find(id);
  return it == by_id_.end() ? nullptr : find(it->second);
}

Session* Sessions::find(wg::ReceiverIndex index) const {
  const auto it = by_index_.find(index);
  return it == by_index_.end() ? nullptr : find(it->second);
}

std::size_t Sessions::live_count() const {
  return static_cast<std::size_t>(
      std::ranges::count_if(all_, [](const auto& entry) { return entry.second->has_key_pair; }));
}

Session& Sessions::add(wg::PeerHandle handle, const crypto::SessionPublic& key) {
  return *all_.emplace(handle, std::make_unique<Session>(handle, key, own_epoch_)).first->second;
}

void Sessions::remove(wg::PeerHandle handle) {
  const auto it = all_.find(handle);
  if (it == all_.end()) return;
  if (is_bound(*it->second)) by_id_.erase(*it->second->id);
  ready_.erase(handle);
  deadlines_.stop(handle);
  hubs_.erase(handle);
  stock_.erase(handle);
  last_found_ = nullptr;
  all_.erase(it);
}

void Sessions::bind(Session& session, const Id& id) {
  session.id = id;
  by_id_[id] = session.handle;
}

bool Sessions::is_bound(const Session& session) const {
  if (!session.id) return false;
  const auto it = by_id_.find(*session.id);
  return it != by_id_.end() && it->second == session.handle;
}

void Sessions::add_key_pair(Session& session, wg::KeyPair* key_pair) {
  session.key_pairs.push_back(key_pair);
  by_index_[key_pair->local_index()] = session.handle;
}

void Sessions::retire_key_pair(wg::PeerHandle handle, const wg::KeyPair* key_pair) {
  if (Session* session = find(handle)) {
    std::erase(session->key_pairs, key_pair);
    // The session was idle for three times REJECT_AFTER_TIME (WireGuard section 6.3): the next
    // packet needs a new handshake.
    if (session->key_pairs.empty()) session->has_key_pair = false;
  }
  by_index_.erase(key_pair->local_index());
}

void Sessions::attach(Session& session, std::unique_ptr<HubLink> link) {
  session.hub.link = std::move(link);
  session.hub.tries = std::make_unique<HubTries>();
  hubs_.emplace(session.handle, &session);
}

void Sessions::set_stock(Session& session, std::unique_ptr<StockPeer> stock) {
  session.stock = std::move(stock);
  stock_.emplace(session.handle, &session);
}

void Sessions::end_link(Session& session) {
  session.hub.link.reset();
  session.hub.tries.reset();
  hubs_.erase(session.handle);
}

std::optional<wg::PeerHandle> Sessions::next_ready() {
  if (ready_.empty()) return std::nullopt;
  auto next = ready_.upper_bound(last_served_);
  if (next == ready_.end()) next = ready_.begin();
  return last_served_ = *next;
}

void Sessions::set_deadline(const Session& session, std::optional<Instant> at) {
  if (at == deadlines_.deadline(session.handle)) return;
  if (at) deadlines_.set(session.handle, *at);
  if (!at) deadlines_.stop(session.handle);
}

bool Sessions::send_control(Session& session, control::ControlType type, ConstBytes body) {
  if (!session.has_lanes() || !session.messages.channels->send_control(type, body)) return false;
  wake(session);
  return true;
}

std::size_t Sessions::control_outstanding(const Session& session) {
  return session.has_lanes() ? session.messages.channels->control_outstanding() : 0;
}

void Sessions::rest_control(Session& session) {
  if (session.has_lanes()) session.messages.channels->rest_control();
}

bool Sessions::push_frame(Session& session, ByteVector frame) {
  if (frame.empty() || session.frames.size() >= kSessionFramesMax) {
    ++losses_of(session).frames;
    return false;
  }
  wake(session);
  session.frames.push_back(std::move(frame));
  return true;
}

void Sessions::push_parts(Session& session, ConstBytes plaintext, std::size_t room) {
  const auto parts = control::split(plaintext, session.next_fragment++, room);
  if (!parts) ++losses_of(session).frames;
  for (const control::Fragment& part : parts.value_or(control::Fragments())) {
    ByteVector bytes(room);
    bytes.resize(control::write_frame(part, bytes));
    session.parts.push_back(std::move(bytes));
  }
}

std::vector<Prefix> Sessions::stock_prefixes() const {
  std::vector<Prefix> out;
  for (const auto& [handle, session] : stock_) {
    out.insert(out.end(), session->stock->allowed.begin(), session->stock->allowed.end());
  }
  return out;
}

Losses Sessions::losses(const Id& id) const {
  const auto it = losses_.find(id);
  return it == losses_.end() ? Losses() : it->second;
}

const Session& Sessions::first_leg(const Session& session) const {
  const Session* out = &session;
  for (std::size_t i = 0; i < kRelaysMax && out->route && is_relay_path(out->route->path); ++i) {
    if (const Session* hub = find(hub_of(out->route->path))) out = hub;
  }
  return *out;
}

}  // namespace ginnel::node
