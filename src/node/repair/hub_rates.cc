#include "node/repair/hub_rates.h"

#include <algorithm>

#include "base/timers.h"
#include "node/route.h"

namespace ginnel::node {
namespace {

// A hub takes 25 ms of its rate at once before it drops anything (relay::FairShare). These three
// together stay below that.
constexpr Nanoseconds kShaperGroup = 1ms;     // packets go in groups, so that timers are few
constexpr Nanoseconds kShaperCatchUp = 10ms;  // after a pause, or a timer that was late
constexpr Nanoseconds kAllAheadMax = 10ms;    // what all sessions together send before their turn
// Probes of the path never wait. They keep other packets waiting for at most this long.
constexpr Nanoseconds kShaperDebtMax = 1s;
constexpr std::size_t kTurnBytes = 1500;
constexpr std::size_t kAheadBytesMax = 2 * kTurnBytes;

bool is_for_ip(const control::RelayRate& rate) {
  return rate.is_limited() && rate.part <= HubRates::kShapedIpMax;
}

}  // namespace

void HubRates::for_limits_on(std::optional<wg::Route> route, const auto& each) const {
  if (shapers_.empty()) return;
  for (std::size_t i = 0; i < kRelaysMax && route && is_relay_path(route->path); ++i) {
    const wg::PeerHandle handle = hub_of(route->path);
    if (shapers_.contains(handle)) each(handle);
    const Session* hub = find(handle);
    route = hub ? hub->route : std::nullopt;
  }
}

std::optional<wg::PeerHandle> HubRates::slowest_on(const std::optional<wg::Route>& route) const {
  std::optional<wg::PeerHandle> out;
  for_limits_on(route, [&](wg::PeerHandle hub) {
    if (!out || shapers_.at(hub).rate.part < shapers_.at(*out).rate.part) out = hub;
  });
  return out;
}

// --- what hubs tell

void HubRates::handle_frame(Instant now, const Session& hub, ConstBytes body) {
  const auto rate = control::parse_relay_rate(body);
  if (!rate) return;
  Shaper& shaper = shapers_[hub.handle];
  // With REGISTERED comes the whole rate. A part that still holds is better known than that.
  if (rate->part < rate->whole || rate->whole != shaper.rate.whole) {
    set_rate(shaper, *rate);
    shaper.part_ends = now + kPartHolds;
  }
  if (rate->is_limited()) return;
  wake_all(shaper);
  shapers_.erase(hub.handle);
}

void HubRates::set_rate(Shaper& shaper, const control::RelayRate& rate) {
  if (is_for_ip(shaper.rate) != is_for_ip(rate)) out_.forwarding_changed();
  shaper.rate = rate;
}

void HubRates::forget(wg::PeerHandle session) {
  if (const auto hub = shapers_.extract(session)) wake_all(hub.mapped());
  for (auto& [hub, shaper] : shapers_) {
    if (std::erase_if(shaper.line, [&](const Waiting& one) { return one.session == session; }) > 0)
      shaper.next_turn = shaper.free_at;
  }
}

void HubRates::wake_all(const Shaper& shaper) {
  for (const Waiting& one : shaper.line) {
    if (const Session* session = find(one.session)) wake(*session);
  }
}

// --- turns

pace::Share HubRates::share(Instant now, const Session& session) {
  constexpr pace::Share kAll{.for_bulk = true, .for_prompt = true};
  const auto hub = slowest_on(session.route);
  if (!hub) return kAll;
  Shaper& shaper = shapers_.at(*hub);
  const bool is_free = shaper.free_at <= now;
  if (is_free && shaper.line.empty()) return kAll;
  auto place = std::ranges::find(shaper.line, session.handle, &Waiting::session);
  if (place == shaper.line.end()) place = shaper.line.insert(place, {session.handle});
  const bool has_turn = is_free && place == shaper.line.begin();
  place->is_stopped =
      !has_turn && (place->ahead >= kAheadBytesMax || shaper.free_at > now + kAllAheadMax);
  if (!is_free) shaper.next_turn = shaper.free_at + kShaperGroup;
  return {.for_bulk = has_turn, .for_prompt = !place->is_stopped};
}

bool HubRates::may_probe(Instant now, const Session& session, const wg::Route& route) {
  return !slowest_on(route) || probes_.take(now, session.handle);
}

void HubRates::sent(Instant now, const Session& session, const wg::Route& route,
                    std::size_t bytes) {
  for_limits_on(route, [&](wg::PeerHandle hub) {
    Shaper& shaper = shapers_.at(hub);
    const bool had_turn = shaper.free_at <= now && shaper.is_first(session.handle);
    const Nanoseconds takes(bytes * 1'000'000'000 / shaper.rate.part);
    shaper.free_at =
        std::min(std::max(shaper.free_at, now - kShaperCatchUp) + takes, now + kShaperDebtMax);
    const auto place = std::ranges::find(shaper.line, session.handle, &Waiting::session);
    if (place == shaper.line.end()) return;
    place->ahead = std::min(place->ahead + bytes, kAheadBytesMax + kTurnBytes);
    if (had_turn) call_next(now, shaper);
  });
}

void HubRates::rest(Instant now, const Session& session) {
  for (auto& [hub, shaper] : shapers_) {
    if (shaper.free_at > now || !shaper.is_first(session.handle)) continue;
    shaper.line.pop_front();  // it has not used its turn
    call_next(now, shaper);
  }
}

// Those who have had their packet already go to the end of the line.
void HubRates::call_next(Instant now, Shaper& shaper) {
  shaper.next_turn.reset();
  if (shaper.line.empty()) return;
  while (shaper.line.front().ahead >= kTurnBytes) {
    shaper.line.front().ahead -= kTurnBytes;
    shaper.line.push_back(shaper.line.front());
    shaper.line.pop_front();
  }
  if (shaper.free_at > now) {
    shaper.next_turn = shaper.free_at + kShaperGroup;
  } else if (const Session* session = find(shaper.line.front().session)) {
    wake(*session);
  }
}

std::optional<Instant> HubRates::next_timeout() const {
  std::optional<Instant> out;
  for (const auto& [hub, shaper] : shapers_)
    out = earlier(out, earlier(shaper.next_turn, shaper.part_ends));
  return out;
}

void HubRates::handle_timeout(Instant now) {
  for (auto& [hub, shaper] : shapers_) {
    if (shaper.part_ends && *shaper.part_ends <= now) {
      shaper.part_ends.reset();
      set_rate(shaper, {shaper.rate.whole, shaper.rate.whole});
    }
    if (shaper.next_turn && *shaper.next_turn <= now) call_next(now, shaper);
  }
}

// --- queries

bool HubRates::has_stopped(const Session& session) const {
  const auto hub = slowest_on(session.route);
  if (!hub) return false;
  const std::deque<Waiting>& line = shapers_.at(*hub).line;
  const auto place = std::ranges::find(line, session.handle, &Waiting::session);
  return place != line.end() && place->is_stopped;
}

bool HubRates::shapes_ip(const Session& session) const {
  const auto hub = slowest_on(session.route);
  return hub && is_for_ip(shapers_.at(*hub).rate);
}

std::optional<std::uint64_t> HubRates::rate_to(const Id& peer) const {
  const Session* session = find(peer);
  const auto hub = slowest_on(session ? session->route : std::nullopt);
  if (!hub) return std::nullopt;
  return shapers_.at(*hub).rate.part;
}

}  // namespace ginnel::node
