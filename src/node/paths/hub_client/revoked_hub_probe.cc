#include "node/paths/hub_client/revoked_hub_probe.h"
#include "proto/records/registry.h"

namespace ginnel::node {
namespace {

constexpr Nanoseconds kRevokedProbeDuration = 3s;
// The pause grows with the time since the revocation, up to these limits.
constexpr Nanoseconds kRevokedProbePauseWithoutHub = 30s;
constexpr Nanoseconds kRevokedProbePauseWithHub = 10min;

}  // namespace

void RevokedHubProbe::handle_trust_changed(Instant now) {
  std::vector<records::RecordPtr> hubs =
      authority_.set().select(records::kind_of<records::HubInfo>());
  std::erase_if(hubs, [&](const records::RecordPtr& record) {
    const auto hub = records::Registry(authority_, {}).find(authority_.hub_id(record->signer));
    return !hub || !authority_.stands(*hub->membership.invitation) || authority_.stands(*record) ||
           record->signer == self_.identity_key || record->as<records::HubInfo>().endpoints.empty();
  });
  if (std::exchange(hubs_, hubs) == hubs) return;
  since_ = now;
  next_ = now + kRevokedProbeDuration;
}

void RevokedHubProbe::handle_timeout(Instant now, bool has_online_hub) {
  if (!next_ || now < *next_) return;
  if (const auto handle = std::exchange(session_, std::nullopt)) {
    const Session* session = find(*handle);
    if (session && !session->is_ready() && !session->is_to_hub())
      session_control_->drop_session(*handle, {Errc::kUnreachable, "the hub was revoked", ""});
    next_ = now + std::min((now - since_) / 4, has_online_hub ? kRevokedProbePauseWithHub
                                                              : kRevokedProbePauseWithoutHub);
    return;
  }
  if (hubs_.empty()) return next_.reset();
  next_ = now + kRevokedProbeDuration;
  // Every other probe goes to a configured hub, since a thief can revoke any number of its own.
  std::vector<records::RecordPtr> candidates;
  std::ranges::copy_if(
      hubs_, std::back_inserter(candidates), [&](const records::RecordPtr& record) {
        return std::ranges::count(config_.hubs,
                                  std::optional(record->as<records::HubInfo>().session),
                                  &HubAddress::key) > 0;
      });
  const bool alternates = !candidates.empty() && candidates != hubs_;
  const std::size_t turn = alternates ? probes_ / 2 : probes_;
  if (probes_++ % 2 == 1 || !alternates) candidates = hubs_;
  const auto& info = candidates[turn % candidates.size()]->as<records::HubInfo>();
  Session* session = device_.find_peer(info.session)
                         ? nullptr
                         : session_control_->create_session(now, info.session);
  if (!session) return;
  session_ = session->handle;
  session_control_->set_route(
      now, *session, {kSocket, info.endpoints[turn / candidates.size() % info.endpoints.size()]});
  device_.start_handshake(now, session->handle);
}

}  // namespace ginnel::node
