#include "node/repair/hub_rates.h"

#include <algorithm>

#include "base/timers.h"
#include "node/route.h"

namespace ginnel::node {
namespace {

// A hub takes 50 ms of its rate at once (relay::FairShare). These three together stay below that.
constexpr Nanoseconds kShaperGroup = 1ms;     // packets go in groups, so that timers are few
constexpr Nanoseconds kShaperCatchUp = 10ms;  // after a pause, or a timer that was late
constexpr Nanoseconds kPromptAhead = 10ms;
// Probes of the path never wait. They keep other packets waiting for at most this long.
constexpr Nanoseconds kShaperDebtMax = 1s;

bool is_for_ip(const control::RelayRate& rate) { return rate.part <= HubRates::kShapedIpMax; }

bool may_have_bulk(const Session& session) {
  return session.has_lanes() || session.has_repair() || !session.packets.empty();
}

}  // namespace

template <class Map, class Visit>
void HubRates::along(Map& shapers, std::optional<wg::Route> route, Visit visit) const {
  if (shapers.empty()) return;
  for (std::size_t i = 0; i < kRelaysMax && route && is_relay_path(route->path); ++i) {
    const wg::PeerHandle handle = hub_of(route->path);
    if (const auto found = shapers.find(handle); found != shapers.end()) visit(found->second);
    const Session* hub = find(handle);
    route = hub ? hub->route : std::nullopt;
  }
}

void HubRates::handle_frame(Instant now, const Session& hub, ConstBytes body) {
  const auto rate = control::parse_relay_rate(body);
  if (!rate) return;
  const auto known = shapers_.find(hub.handle);
  const bool was_for_ip = known != shapers_.end() && is_for_ip(known->second.told);
  if (was_for_ip != (rate->is_limited() && is_for_ip(*rate))) out_.forwarding_changed();
  if (!rate->is_limited()) return void(shapers_.erase(hub.handle));
  Shaper& shaper = shapers_[hub.handle];
  // With REGISTERED comes the whole rate. A part that holds is better known than that.
  const bool keeps_part = rate->part == rate->whole && shaper.told.whole == rate->whole;
  if (keeps_part && now - shaper.told_at < kPartHolds) return;
  shaper.told = *rate;
  shaper.told_at = now;
}

void HubRates::forget(wg::PeerHandle session) {
  shapers_.erase(session);
  waiting_.erase(session);
  stopped_.erase(session);
}

pace::Share HubRates::share(Instant now, const Session& session) {
  Instant free_at = now;
  along(shapers_, session.route,
        [&](const Shaper& shaper) { free_at = std::max(free_at, shaper.free_at); });
  const pace::Share out{.for_bulk = free_at <= now, .for_prompt = free_at <= now + kPromptAhead};
  if (out.for_bulk || (out.for_prompt && !may_have_bulk(session))) return out;
  waiting_.insert(session.handle);
  if (!out.for_prompt) stopped_.insert(session.handle);
  wake_at_ = earlier(wake_at_, out.for_prompt ? free_at + kShaperGroup : free_at - kPromptAhead);
  return out;
}

void HubRates::sent(Instant now, const wg::Route& route, std::size_t bytes) {
  along(shapers_, route, [&](Shaper& shaper) {
    const Nanoseconds takes(bytes * 1'000'000'000 / shaper.rate(now));
    shaper.free_at =
        std::min(std::max(shaper.free_at, now - kShaperCatchUp) + takes, now + kShaperDebtMax);
  });
}

bool HubRates::shapes_ip(const Session& session) const {
  bool out = false;
  along(shapers_, session.route, [&](const Shaper& shaper) { out = out || is_for_ip(shaper.told); });
  return out;
}

std::optional<std::uint64_t> HubRates::rate_to(Instant now, const Id& peer) const {
  const Session* session = find(peer);
  std::optional<std::uint64_t> out;
  along(shapers_, session ? session->route : std::nullopt, [&](const Shaper& shaper) {
    out = std::min(out.value_or(UINT64_MAX), shaper.rate(now));
  });
  return out;
}

void HubRates::handle_timeout(Instant now) {
  if (!wake_at_ || *wake_at_ > now) return;
  wake_at_.reset();
  stopped_.clear();
  for (const wg::PeerHandle handle : std::exchange(waiting_, {})) {
    if (const Session* session = find(handle)) wake(*session);
  }
}

}  // namespace ginnel::node
