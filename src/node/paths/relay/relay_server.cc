#include "node/paths/relay/relay_server.h"

#include <algorithm>

namespace ginnel::node {
namespace {

// Minimum interval between log messages about the rate limit.
constexpr Nanoseconds kRateNoticeInterval = 10min;

// Setting up all slots would take most of the time of each fuzz input.
#ifdef FUZZING_BUILD_MODE_UNSAFE_FOR_PRODUCTION
constexpr std::size_t kHubRelaySlots = 1024;
#else
constexpr std::size_t kHubRelaySlots = kPeersPerHub;
#endif

}  // namespace

void RelayServer::start() {
  indices_.emplace(capacity(), rng_.fork("relay"));
  if (!config_.forwarding_threads) table_.emplace(capacity(), rate());
}

std::size_t RelayServer::capacity() const {
  if (config_.hub) return kHubRelaySlots;
  return config_.peer_relay ? kPeersPerPeerRelay : 0;
}

// --- slots

const RelaySlot* RelayServer::acquire(const Id& id, const wireguard::Route& route) {
  if (const RelaySlot* known = find_slot(id)) return known;
  const auto index = indices_->allocate();
  if (!index) return nullptr;
  const RelaySlot& slot = slots_[id] = {*index, rng_.array<crypto::kSipKeyBytes>()};
  change_table(
      {dataplane::RelayChange::Kind::kAdd, {slot.index, slot.key, route.path, route.endpoint}});
  return &slot;
}

const RelaySlot* RelayServer::find_slot(const Id& id) const {
  const auto slot = slots_.find(id);
  return slot == slots_.end() ? nullptr : &slot->second;
}

void RelayServer::move(const Id& id, const wireguard::Route& route) {
  const RelaySlot* slot = find_slot(id);
  if (!slot) return;
  // A peer relay is the only intermediate hop. The node may yet return to its direct endpoint.
  if (!config_.hub && !is_underlay(route.path)) return;
  change_table(
      {dataplane::RelayChange::Kind::kMove, {slot->index, slot->key, route.path, route.endpoint}});
}

void RelayServer::set_standby(const Id& id, const Endpoint& to, Instant until) {
  const RelaySlot* slot = find_slot(id);
  if (!slot) return;
  change_table({.kind = dataplane::RelayChange::Kind::kStandby,
                .attachment = {.index = slot->index, .to = to},
                .until = until});
}

void RelayServer::release(const Id& id) {
  expiry_.stop(id);
  const auto slot = slots_.extract(id);
  if (!slot) return;
  change_table({dataplane::RelayChange::Kind::kRemove, {.index = slot.mapped().index}});
  indices_->release(slot.mapped().index);
}

void RelayServer::handle_timeout(Instant now) {
  while (const auto id = expiry_.take_expired(now)) release(*id);
}

void RelayServer::change_table(const dataplane::RelayChange& change) {
  if (config_.forwarding_threads) return emit(RelayChanged{change});
  if (table_) table_->apply(change);
}

// --- forwarding

std::optional<Transmit> RelayServer::forward(Instant now, Bytes datagram) {
  if (!table_) return std::nullopt;
  const auto [out, advice] = table_->forward(now, datagram);
  if (advice) send_rate_advice(now, *advice);
  return out ? std::optional(*out) : std::nullopt;
}

void RelayServer::apply_rate() {
  change_table({.kind = dataplane::RelayChange::Kind::kRate, .rate = rate()});
  for (const auto& [id, slot] : slots_) send_rate(id);
}

void RelayServer::send_rate_advice(Instant now, const relay::RateUpdate& advice) {
  const auto to =
      std::ranges::find(slots_, advice.to, [](const auto& entry) { return entry.second.index; });
  if (to == slots_.end()) return;
  send_rate(to->first, advice.bytes_per_second);
  const Peer* peer = directory_.find(to->first);
  if (!peer || now < next_rate_notice_) return;
  next_rate_notice_ = now + kRateNoticeInterval;
  out_.notice(Notice::Level::kInfo, {},
              (config_.hub ? "hub.relay_rate limits " : "relay.rate limits ") + peer->record.name +
                  " to " + std::to_string(advice.bytes_per_second / 125) + " kbit/s");
}

void RelayServer::send_rate(const Id& id, std::uint64_t fair_rate) {
  Session* session = find(id);
  if (!session) return;
  wire::RelayRate frame;
  if (rate() == relay::kSignalingOnly) {
    frame = wire::kRelayOff;
  } else if (rate() != relay::kUnlimited) {
    frame.max_rate = std::max(relay::FairRateAllocator::usable_rate(rate()), frame.kRateMin);
    frame.current_rate = std::clamp(fair_rate, frame.kRateMin, frame.max_rate);
  }
  (void)sessions_.push_frame(*session, frame);
}

}  // namespace ginnel::node
