#include "node/paths/hub_client/hub_diagnosis.h"

#include "base/problem_ids.h"

namespace ginnel::node {
namespace {

using wire::RejectCode;

bool is_clock_wrong(const HubSymptoms& symptoms) {
  return symptoms.clock_ahead && std::chrono::abs(*symptoms.clock_ahead) >= kClockSkewMax;
}

// Returns nullopt for transient rejections.
std::optional<Errc> cause_of(RejectCode code) {
  switch (code) {
    case RejectCode::kVersion: return Errc::kVersion;
    case RejectCode::kWrongNetwork: return Errc::kWrongNetwork;
    case RejectCode::kCertificateInvalid:
    case RejectCode::kCertificateExpired: return Errc::kCertificate;
    case RejectCode::kRevoked: return Errc::kRevoked;
    case RejectCode::kNotAllowed: return Errc::kDenied;
    case RejectCode::kNameTaken:
    case RejectCode::kAddressTaken: return Errc::kNameClash;
    case RejectCode::kDuplicateIdentity: return Errc::kDuplicateIdentity;
    default: return std::nullopt;
  }
}

Error wrong_network(const HubSymptoms& symptoms) {
  Error out = make_hub_error(Errc::kWrongNetwork, symptoms.hub);
  if (!symptoms.uses_shared_secret) return out;
  out.text += ": shared secret mismatch";
  out.hint = "make sure network.secret_file holds the same secret on both nodes";
  return out;
}

Error root_cause(const HubSymptoms& symptoms) {
  if (!symptoms.has_address) return make_hub_error(Errc::kHubName, symptoms.hub);
  if (symptoms.is_revoked)
    return {Errc::kHubUnreachable, "hub " + symptoms.hub + " has been revoked",
            "remove it from network.hubs in ginnel.toml"};
  const std::optional<Errc> cause =
      symptoms.rejection ? cause_of(*symptoms.rejection) : std::nullopt;
  if (symptoms.wrong_network || cause == Errc::kWrongNetwork) return wrong_network(symptoms);
  // Clock skew shows up as expired certificates, stale epochs, or handshakes silently dropped as
  // replays.
  const bool may_be_clock_skew = !cause || cause == Errc::kCertificate;
  if (may_be_clock_skew && is_clock_wrong(symptoms)) {
    return make_clock_error(
        {symptoms.clock, *symptoms.clock_ahead, symptoms.hub, symptoms.clock_confirmed});
  }
  // An end date has no reject code of its own; see TrustStore::check_standing().
  if (const std::string& reason = symptoms.revocation_reason;
      cause == Errc::kRevoked && reason.starts_with("its access ended at ")) {
    return {
        Errc::kRevoked,
        "hub " + symptoms.hub + " rejected this node because " + reason.substr(0, reason.find(';')),
        hints::kAskToExtendAccess};
  }
  if (cause) {
    Error out = make_hub_error(*cause, symptoms.hub);
    if (cause == Errc::kRevoked && !symptoms.revocation_reason.empty())
      out.text += ": " + symptoms.revocation_reason;
    return out;
  }
  return make_hub_error(symptoms.responds ? Errc::kHandshake : Errc::kHubUnreachable, symptoms.hub);
}

}  // namespace

Error diagnose_hub(const HubSymptoms& symptoms) {
  Error out = root_cause(symptoms);
  if (symptoms.is_local_hub) adapt_remedy_for_hub(out);
  if (symptoms.no_hub_online && out.code == Errc::kHubUnreachable && !symptoms.is_revoked)
    out.set_remedy(hints::kCheckHubOrItsAddress);
  return out;
}

std::vector<Error> HubDiagnosisTracker::update(Instant now,
                                               const std::map<std::string, Error>& current) {
  std::vector<Error> out;
  std::erase_if(entries_, [&](const auto& entry) { return !current.contains(entry.first); });
  for (const auto& [hub, error] : current) {
    const auto [it, is_new] = entries_.try_emplace(hub, Entry{error.code, now, {}});
    Entry& entry = it->second;
    if (entry.code != error.code) entry = {error.code, now, entry.reported};
    if (now - entry.since < kReportDelay || entry.reported == error.code) continue;
    entry.reported = error.code;
    out.push_back(error);
  }
  next_ = entries_.empty() ? std::nullopt : std::optional(now + kCheckInterval);
  return out;
}

}  // namespace ginnel::node
