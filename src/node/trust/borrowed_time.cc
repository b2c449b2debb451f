#include "node/trust/borrowed_time.h"

namespace ginnel::node {

BorrowedTime::BorrowedTime(NodeState& state) : state_(state) {
  update(state.clock.sampled_at);
  has_stepped_ = false;
}

// A lease that was accepted by a borrowed time has whatever date the hub chose. As the floor, that
// date would let one hub lock the node out permanently. The floor therefore stops at the latest
// date that no hub controls: when this node signed the certificate, or when an admin invited it.
void BorrowedTime::read_own_certificate(Instant now) {
  chain_ = state_.self.chain;
  const records::Certificate own = records::parse_certificate(chain_).value();
  const std::uint64_t signed_at = own.sequence / (1s / 1us);
  issued_ = own.not_before();
  floor_ = {std::min(issued_, records::to_wall(std::max(signed_at, own.invitation->time))), now};
}

void BorrowedTime::handle_hub_hello(Instant now, const wire::Hello& hello) {
  if (state_.config.hub || (hello.features & wire::kHasTime) == 0) return;
  const records::Certificate hub = records::parse_certificate(hello.chain).value();
  if (hub.not_after() <= floor_.at(now)) return;
  const Wall date = std::max(hub.not_before(), records::to_wall(hello.time));
  hubs_[hub.id()] = {{date, now}, hub.provenance()};
  update(now);
}

// The earliest time counts, so that one hub cannot make the certificates of the others expire.
std::optional<Wall> BorrowedTime::hub_time(Instant now) const {
  if (hubs_.empty()) return std::nullopt;
  const auto time_of = [&](const auto& entry) { return entry.second.time.at(now); };
  return time_of(*std::ranges::min_element(hubs_, {}, time_of));
}

void BorrowedTime::update(Instant now) {
  // A hub dates the leases of others, which it must not do by a borrowed time.
  if (state_.config.hub) return;
  if (chain_ != state_.self.chain) read_own_certificate(now);
  std::erase_if(hubs_, [&](const auto& entry) {
    return state_.trust.authority().check(entry.second.provenance) != records::Verdict::kValid;
  });

  const Wall wall = state_.clock.at(now);
  std::optional<Nanoseconds> lead;
  if (wall + records::kClockGrace < issued_)
    lead = std::max({wall, floor_.at(now), hub_time(now).value_or(wall)}) - wall;
  const auto before = std::exchange(state_.clock.lead, lead);
  has_stepped_ |= before.has_value() != lead.has_value() ||
                  (lead && std::chrono::abs(*lead - *before) >= kClockStep);
}

}  // namespace ginnel::node
