#include "node/paths/link/relay_shaper.h"

#include <algorithm>

#include "base/timers.h"
#include "node/core/route.h"
#include "proto/recovery/tunables.h"

namespace ginnel::node {
namespace {

constexpr std::size_t kBorrowBytesMax = 2 * kTunables.shaper.quantum_bytes;

bool applies_to_ip(const wire::RelayRate& rate) {
  return rate.is_limited() && rate.current_rate <= kTunables.shaper.ip_rate_max;
}

}  // namespace

void RelayShaper::for_each_limited_hub(std::optional<wireguard::Route> route,
                                       const auto& visit) const {
  if (shapers_.empty()) return;
  for (std::size_t i = 0; i < kRelaysMax && route && is_relay_path(route->path); ++i) {
    const wireguard::PeerHandle handle = relay_hub(route->path);
    if (shapers_.contains(handle)) visit(handle);
    const Session* hub = find(handle);
    route = hub ? hub->default_route() : std::nullopt;
  }
}

std::optional<wireguard::PeerHandle> RelayShaper::bottleneck_hub(
    const std::optional<wireguard::Route>& route) const {
  std::optional<wireguard::PeerHandle> out;
  for_each_limited_hub(route, [&](wireguard::PeerHandle hub) {
    if (!out || shapers_.at(hub).rate.current_rate < shapers_.at(*out).rate.current_rate) out = hub;
  });
  return out;
}

// --- rate announcements

void RelayShaper::handle_frame(Instant now, const Session& hub, ConstBytes body) {
  const auto rate = out_.parsed(wire::parse<wire::RelayRate>(body));
  if (!rate) return;
  HubShaper& shaper = shapers_[hub.handle];
  // REGISTERED carries only the total rate, which must not override a current fair share.
  if (rate->current_rate < rate->max_rate || rate->max_rate != shaper.rate.max_rate) {
    set_rate(shaper, *rate);
    shaper.fair_share_expires_at = now + kTunables.shaper.fair_share_lifetime;
  }
  if (rate->is_limited()) return;
  wake_all(shaper);
  shapers_.erase(hub.handle);
}

void RelayShaper::set_rate(HubShaper& shaper, const wire::RelayRate& rate) {
  if (applies_to_ip(shaper.rate) != applies_to_ip(rate)) out_.paths_changed();
  shaper.rate = rate;
}

void RelayShaper::remove_session(wireguard::PeerHandle session) {
  if (const auto hub = shapers_.extract(session)) wake_all(hub.mapped());
  for (auto& [hub, shaper] : shapers_) {
    if (std::erase_if(shaper.waiters,
                      [&](const Waiter& waiter) { return waiter.session == session; }) > 0)
      shaper.next_turn = shaper.free_at;
  }
}

void RelayShaper::wake_all(const HubShaper& shaper) {
  for (const Waiter& waiter : shaper.waiters) {
    if (const Session* session = find(waiter.session)) wake(*session);
  }
}

// --- scheduling

congestion::SendPermit RelayShaper::send_permit(Instant now, const Session& session) {
  constexpr congestion::SendPermit kAll{.allows_bulk = true, .allows_urgent = true};
  const auto hub = bottleneck_hub(session.route);
  if (!hub) return kAll;
  HubShaper& shaper = shapers_.at(*hub);
  const bool is_free = shaper.free_at <= now;
  if (is_free && shaper.waiters.empty()) return kAll;
  auto it = std::ranges::find(shaper.waiters, session.handle, &Waiter::session);
  if (it == shaper.waiters.end()) it = shaper.waiters.insert(it, {session.handle});
  const bool has_turn = is_free && it == shaper.waiters.begin();
  it->is_throttled = !has_turn && (it->borrowed_bytes >= kBorrowBytesMax ||
                                   shaper.free_at > now + kTunables.shaper.total_borrow_max);
  if (!is_free) shaper.next_turn = shaper.free_at + kTunables.shaper.burst_quantum;
  return {.allows_bulk = has_turn, .allows_urgent = !it->is_throttled};
}

bool RelayShaper::may_probe(Instant now, const Session& session, const wireguard::Route& route) {
  return !bottleneck_hub(route) || probes_.try_consume(now, session.handle);
}

void RelayShaper::on_sent(Instant now, const Session& session, const wireguard::Route& route,
                          std::size_t bytes) {
  for_each_limited_hub(route, [&](wireguard::PeerHandle hub) {
    HubShaper& shaper = shapers_.at(hub);
    const bool had_turn = shaper.free_at <= now && shaper.is_first(session.handle);
    const Nanoseconds tx_time(bytes * 1'000'000'000 / shaper.rate.current_rate);
    shaper.free_at = std::min(std::max(shaper.free_at, now - kTunables.shaper.catch_up) + tx_time,
                              now + kTunables.shaper.debt_max);
    const auto it = std::ranges::find(shaper.waiters, session.handle, &Waiter::session);
    if (it == shaper.waiters.end()) return;
    it->borrowed_bytes =
        std::min(it->borrowed_bytes + bytes, kBorrowBytesMax + kTunables.shaper.quantum_bytes);
    if (had_turn) schedule_next(now, shaper);
  });
}

void RelayShaper::on_idle(Instant now, const Session& session) {
  for (auto& [hub, shaper] : shapers_) {
    if (shaper.free_at > now || !shaper.is_first(session.handle)) continue;
    shaper.waiters.pop_front();  // the waiter missed its turn
    schedule_next(now, shaper);
  }
}

// Sessions that have used their quantum move to the back.
void RelayShaper::schedule_next(Instant now, HubShaper& shaper) {
  shaper.next_turn.reset();
  if (shaper.waiters.empty()) return;
  while (shaper.waiters.front().borrowed_bytes >= kTunables.shaper.quantum_bytes) {
    shaper.waiters.front().borrowed_bytes -= kTunables.shaper.quantum_bytes;
    shaper.waiters.push_back(shaper.waiters.front());
    shaper.waiters.pop_front();
  }
  if (shaper.free_at > now) {
    shaper.next_turn = shaper.free_at + kTunables.shaper.burst_quantum;
  } else if (const Session* session = find(shaper.waiters.front().session)) {
    wake(*session);
  }
}

std::optional<Instant> RelayShaper::next_timeout() const {
  std::optional<Instant> out;
  for (const auto& [hub, shaper] : shapers_)
    out = earlier(out, earlier(shaper.next_turn, shaper.fair_share_expires_at));
  return out;
}

void RelayShaper::handle_timeout(Instant now) {
  for (auto& [hub, shaper] : shapers_) {
    if (shaper.fair_share_expires_at && *shaper.fair_share_expires_at <= now) {
      shaper.fair_share_expires_at.reset();
      set_rate(shaper, {shaper.rate.max_rate, shaper.rate.max_rate});
    }
    if (shaper.next_turn && *shaper.next_turn <= now) schedule_next(now, shaper);
  }
}

// --- queries

bool RelayShaper::is_throttled(const Session& session) const {
  const auto hub = bottleneck_hub(session.route);
  if (!hub) return false;
  const std::deque<Waiter>& waiters = shapers_.at(*hub).waiters;
  const auto it = std::ranges::find(waiters, session.handle, &Waiter::session);
  return it != waiters.end() && it->is_throttled;
}

bool RelayShaper::shapes_ip(const Session& session) const {
  const auto hub = bottleneck_hub(session.route);
  return hub && applies_to_ip(shapers_.at(*hub).rate);
}

std::optional<std::uint64_t> RelayShaper::share_at(const Session& hub) const {
  const auto shaper = shapers_.find(hub.handle);
  return shaper == shapers_.end() ? std::nullopt : std::optional(shaper->second.rate.current_rate);
}

std::optional<std::uint64_t> RelayShaper::rate_to(const Id& peer) const {
  const Session* session = find(peer);
  const auto hub = bottleneck_hub(session ? session->route : std::nullopt);
  if (!hub) return std::nullopt;
  return shapers_.at(*hub).rate.current_rate;
}

}  // namespace ginnel::node
