// Implements tun.open_firewall: keeps rules at the start of iptables' INPUT and FORWARD chains,
// which ufw and Docker use; see docs/design/host-network.md. It changes only chains that exist, and
// only those of the nftables backend. All calls block. Not thread-safe.
#pragma once
#include <array>
#include <functional>

#include "daemon/host_network/firewall.h"
#include "daemon/host_network/nftables.h"
#include "daemon/host_network/repair_log.h"

namespace ginnel::daemon {

// Whether IptablesRules can change this chain.
bool is_iptables_chain(const NftChain& chain);
// Removes the rules of each device that `is_orphaned`. Best effort.
void remove_iptables_rules(const std::function<bool(const std::string& device)>& is_orphaned);

class IptablesRules {
 public:
  explicit IptablesRules(std::string device) : device_(std::move(device)) {}

  // Replaces all rules of the device, also those from a saved ruleset or an earlier daemon.
  // Idempotent, and runs no program if nothing has changed. Errors: as run_netfilter_program().
  Repair apply(const std::vector<Opening>& openings);

 private:
  struct Chain {
    std::vector<std::string> matches;  // of the rules that were last inserted
    std::vector<std::string> listing;  // those rules as iptables prints them
  };
  struct Failure {
    Error error;
    Instant since, retry_at;
  };

  // Returns true if it had to restore what another program has changed.
  Result<bool, Error> update(const NftChain& chain, const std::vector<std::string>& matches,
                             Chain& state) const;

  std::string device_;
  std::array<Chain, 4> chains_;
  // The openings of the latest attempt, and the ruleset that it started from.
  std::optional<std::pair<std::vector<Opening>, std::uint32_t>> attempted_;
  std::optional<Failure> failure_;  // of that attempt
};

}  // namespace ginnel::daemon
