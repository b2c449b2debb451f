#include "node/routing/lookups.h"

namespace ginnel::node {

// Asks for every peer, so that the lookups share a round trip. Asking again retries those that
// WatchManager had no room for.
bool Lookups::is_pending(const Lookup& lookup) const {
  bool out = lookup.wants_all && client_.has_online_hub() && !client_.is_complete();
  for (const std::string& peer : lookup.peers) out |= resolver_.look_up(peer);
  return out;
}

bool Lookups::wait_until(Instant now, Instant deadline) {
  if (deadline <= now) return false;
  review_at_ = earlier(review_at_, deadline);
  return true;
}

std::optional<std::uint64_t> Lookups::start(Instant now, Lookup lookup) {
  if (lookup.wants_all) client_.watch_all(now);
  if (!is_pending(lookup) || calls_.size() >= kCallsMax) return std::nullopt;
  const Instant deadline = now + (lookup.wants_all ? Lookup::kTimeoutForAll : Lookup::kTimeout);
  calls_[++last_ticket_] = {std::move(lookup), deadline};
  wait_until(now, deadline);
  return last_ticket_;
}

bool Lookups::hold(Instant now, const Address& destination, ConstBytes packet,
                   std::optional<wireguard::PeerHandle> client) {
  if (!client_.is_on_demand() || !resolver_.look_up(destination)) return false;
  const auto shares_quota = [&](const Waiting<Packet>& held) {
    return held.value.client == client && (client || held.value.destination == destination);
  };
  if (packets_.size() >= kPacketsMax ||
      std::ranges::count_if(packets_, shares_quota) >= kPacketQuota) {
    out_.count_drop(DropReason::kSessionQueue);
    return true;
  }
  packets_.push_back({{destination, to_vector(packet), client}, now + Lookup::kTimeout});
  return wait_until(now, packets_.back().deadline);
}

void Lookups::review(Instant now) {
  if (review_at_) review_at_ = earlier(review_at_, now);
}

std::vector<Lookups::Packet> Lookups::handle_timeout(Instant now) {
  if (!review_at_ || *review_at_ > now) return {};
  review_at_.reset();
  for (auto& [ticket, call] : std::exchange(calls_, {})) {
    if (is_pending(call.value) && wait_until(now, call.deadline)) {
      calls_[ticket] = std::move(call);
    } else {
      emit(LookupFinished{ticket});
    }
  }
  std::vector<Packet> out;
  for (Waiting<Packet>& packet : std::exchange(packets_, {})) {
    if (resolver_.look_up(packet.value.destination) && wait_until(now, packet.deadline)) {
      packets_.push_back(std::move(packet));
    } else {
      out.push_back(std::move(packet.value));
    }
  }
  return out;
}

bool LookupWaiter::defer(Lookups& lookups, Instant now, Lookup lookup, const Task& task) {
  const auto ticket = lookups.start(now, std::move(lookup));
  if (ticket) tasks_[*ticket] = task;
  return ticket.has_value();
}

void LookupWaiter::handle(Instant now, const Event& event) {
  const auto* finished = std::get_if<LookupFinished>(&event);
  if (!finished) return;
  if (const auto task = tasks_.extract(finished->ticket)) task.mapped()(now);
}

}  // namespace ginnel::node
