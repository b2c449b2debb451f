// Determines why a hub is offline. STUN responses are unauthenticated, so they only influence the
// error message, never the node's behavior.
#pragma once
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/hub_errors.h"
#include "proto/wire/hello.h"

namespace ginnel::node {

struct HubSymptoms {
  std::string hub;  // name or address
  bool has_address = true;
  bool wrong_network = false;
  bool is_revoked = false;  // the hub itself
  bool uses_shared_secret = false;
  std::optional<wire::RejectCode> rejection;  // HELLO rejected by either side
  std::string revocation_reason{};            // supplied by the hub; may be empty
  bool responds = false;                      // to STUN
  std::optional<Nanoseconds> clock_ahead;     // hub clock minus local clock
  Wall clock{};                               // local time of that sample
  bool no_hub_online = false;
  bool is_local_hub = false;
  bool clock_confirmed = false;  // an online hub agrees with the local clock
};

Error diagnose_hub(const HubSymptoms& symptoms);

class HubDiagnosisTracker {
 public:
  // Shorter outages are not reported.
  static constexpr Nanoseconds kReportDelay = 3s;
  static constexpr Nanoseconds kCheckInterval = 1s;

  // Takes the current error of each hub. Returns those that have persisted and are not yet
  // reported.
  std::vector<Error> update(Instant now, const std::map<std::string, Error>& current);
  // Set while any hub has an error.
  std::optional<Instant> next_check() const { return next_; }

 private:
  struct Entry {
    Errc code;
    Instant since;
    std::optional<Errc> reported;
  };
  std::map<std::string, Entry> entries_;
  std::optional<Instant> next_;
};

}  // namespace ginnel::node
