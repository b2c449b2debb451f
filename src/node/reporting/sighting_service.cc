#include "node/reporting/sighting_service.h"

#include "node/hub/registrar.h"
#include "proto/wire/signing.h"

namespace ginnel::node {
namespace {

// A silent, slow or endless hub delays the results no longer than these allow.
constexpr Nanoseconds kSightingsSilenceMax = 3s;
constexpr Nanoseconds kSightingsTransferMax = 20s;
constexpr std::size_t kSightingsPagesMax = 512;
// Measured from the last page, so it must exceed kSightingsSilenceMax.
constexpr Nanoseconds kSightingsLifetime = 5s;

auto sighting_rank(const wire::NodeSighting& seen) {
  return std::tuple(seen.is_online, seen.problems.has_value(), seen.last_seen);
}

}  // namespace

bool SightingService::is_recent(Instant now) const {
  return !transfers_.empty() && now < progressed_at_ + kSightingsLifetime;
}

bool SightingService::refresh(Instant now) {
  if (config_.hub || !authority_.admin_key_of(self_.id)) return true;
  // A page can take longer to arrive than a hub may be silent.
  for (const auto& [hub, transfer] : transfers_) {
    const Instant progress = sessions_.last_progress(hub);
    if (!transfer.is_complete && progress <= started_at_ + kSightingsTransferMax)
      progressed_at_ = std::max(progressed_at_, progress);
  }
  if (!is_recent(now)) {
    transfers_.clear();
    received_.clear();
    started_at_ = progressed_at_ = now;
    for (const auto& [handle, hub] : sessions_.hubs()) {
      if (!hub->id || !hub->is_to_online_hub()) continue;
      if (sessions_.send_control(*hub, wire::ControlType::kSightingsRequest,
                                 wire::to_bytes(wire::SightingsRequest())))
        transfers_[*hub->id] = {};
    }
  }
  return now >= progressed_at_ + kSightingsSilenceMax ||
         std::ranges::all_of(transfers_, [](const auto& hub) { return hub.second.is_complete; });
}

bool SightingService::is_complete(Instant now) const {
  if (config_.hub) return true;
  return is_recent(now) &&
         std::ranges::any_of(transfers_, [](const auto& hub) { return hub.second.is_complete; });
}

std::optional<wire::NodeSighting> SightingService::find(Instant now, const Id& id) const {
  if (config_.hub || id == self_.id) return own_sighting(now, id);
  const auto seen = received_.find(id);
  if (seen == received_.end() || !is_recent(now)) return std::nullopt;
  return seen->second;
}

wire::NodeSighting SightingService::own_sighting(Instant now, const Id& id) const {
  wire::NodeSighting out{
      .id = id, .is_online = id == self_.id || (registrar_ && registrar_->is_registered(id))};
  if (const Sighting* seen = registrar_ ? registrar_->find_sighting(id) : nullptr) {
    out.has_stopped = seen->has_stopped;
    out.last_seen = seen->last_seen;
    out.software_version = seen->software_version;
  }
  if (id == self_.id) out.software_version = config_.software_version;
  if (!out.is_online) return out;
  out.last_seen = records::to_seconds(wall(now));
  if (const HealthReports::Problems* problems = health_.problems_of(id)) out.problems = *problems;
  return out;
}

void SightingService::handle_request(Instant now, Session& session, ConstBytes body) {
  const auto request = out_.parsed(wire::parse<wire::SightingsRequest>(body));
  if (!request) return;
  // Problems can name a host's subnets, ports and files, which other members need not see.
  if (!authority_.admin_key_of(*session.id)) return out_.count_drop(DropReason::kUnauthorized);
  // An honest node requests a page only after it has received the previous one.
  if (SessionTable::control_outstanding(session) > 4 * wire::Sightings::kBytesMax)
    return out_.count_drop(DropReason::kRequestLimit);
  wire::Sightings out{.from = request->from};
  std::size_t remaining = wire::Sightings::kBytesMax - 2 * wire::SightingsRequest::kBytesMax;
  const auto add = [&](const Id& id) {
    wire::NodeSighting seen = own_sighting(now, id);
    if (seen.bytes() > remaining) return false;
    remaining -= seen.bytes();
    out.nodes.push_back(std::move(seen));
    return true;
  };
  if (!request->from) add(self_.id);
  const auto& all = registrar_->sightings();
  auto next = request->from ? all.lower_bound(*request->from) : all.begin();
  while (next != all.end() && add(next->first)) ++next;
  if (next != all.end()) out.next = next->first;
  sessions_.send_control(session, wire::ControlType::kSightings, wire::to_bytes(out));
}

void SightingService::handle_response(Instant now, Session& session, ConstBytes body) {
  auto page = out_.parsed(wire::parse<wire::Sightings>(body));
  const auto found = transfers_.find(*session.id);
  if (!page || found == transfers_.end() || !is_recent(now)) return;
  Transfer& transfer = found->second;
  if (transfer.is_complete || page->from != transfer.cursor) return;  // for an earlier transfer
  if (++transfer.pages > kSightingsPagesMax || now > started_at_ + kSightingsTransferMax) return;
  progressed_at_ = now;
  for (wire::NodeSighting& seen : page->nodes) {
    const auto [known, is_new] = received_.try_emplace(seen.id, seen);
    if (!is_new && sighting_rank(known->second) < sighting_rank(seen))
      known->second = std::move(seen);
  }
  transfer.cursor = page->next;
  transfer.is_complete = !page->next;
  if (transfer.is_complete) return;
  sessions_.send_control(session, wire::ControlType::kSightingsRequest,
                         wire::to_bytes(wire::SightingsRequest{page->next}));
}

}  // namespace ginnel::node
