// The hubs in the record set, and which of their endpoints have responded. Traffic to unvalidated
// endpoints is limited by path::ProbeBudget.
#pragma once
#include <functional>
#include <map>
#include <set>
#include "base/instant.h"
#include "proto/records/bodies.h"

namespace ginnel::node {

class LearnedHubs {
 public:
  static constexpr std::size_t kHubsMax = 32;
  // A learned hub is no longer dialed after this much silence, provided another hub is online to
  // announce its return. Configured hubs are always dialed.
  static constexpr Nanoseconds kSilenceMax = std::chrono::hours(1);

  struct Hub {
    std::string name;
    records::HubInfo info;
    std::vector<Endpoint> resolved;  // from the DNS names in `info`
    std::optional<Endpoint> validated;
    std::optional<Instant> missing_since;
    bool is_dormant = false;
  };

  std::map<Id, Hub>& all() { return hubs_; }
  const std::map<Id, Hub>& all() const { return hubs_; }
  // Covers every hub that claims the key, so that a false claim hides no address.
  std::vector<Endpoint> endpoints_of(const crypto::SessionPublic& key) const;
  // Returns an empty string if the hub is unknown.
  std::string name_of(const crypto::SessionPublic& key) const;
  // Returns true if this is the endpoint at which some hub responded last.
  bool is_validated(const Endpoint& endpoint) const;
  void mark_validated(const Id& id, const Endpoint& from);

  // Marks and returns the hubs for which `is_missing` has held for kSilenceMax.
  std::vector<crypto::SessionPublic> take_dormant(
      Instant now, const std::function<bool(const crypto::SessionPublic&)>& is_missing);
  std::optional<Instant> next_expiry() const;

 private:
  std::map<Id, Hub> hubs_;
};

}  // namespace ginnel::node
