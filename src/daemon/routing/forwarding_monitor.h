// Finds out whether the host really forwards its advertised routes, whichever firewall it runs.
// Writes a probe into the TUN device, and compares the counters of Firewall::main_table(). That
// table drops the probe before it can leave the host. Not thread-safe.
#pragma once
#include "base/instant.h"
#include "daemon/host_network/firewall.h"
#include "daemon/host_network/firewall_fix.h"
#include "io/linux/netlink.h"
#include "io/linux/tun.h"

namespace ginnel::daemon {

// Returns an address in `range` that is not in `excluded`, if one of a few candidates qualifies.
std::optional<Address> sample_address(const Prefix& range, const Ranges& excluded);
Error unshared_exit_error(const std::string& interface);

class ForwardingMonitor {
 public:
  explicit ForwardingMonitor(const io::Tun& tun) : tun_(tun) {}

  // `table` must currently contain firewall.main_table().
  void check(const Firewall& firewall, const NetworkView& network, const NftTable& table,
             OpenFirewall setting);
  // The advertised ranges that do not work, as of the last check.
  const std::map<Prefix, Error>& blocked() const { return blocked_; }
  // What goes wrong between the tunnel and this host's LANs, as of the last check.
  const std::vector<Error>& lan_problems() const { return lan_problems_; }

 private:
  // The checks that saw one kind of traffic dropped, since any of it last passed.
  class DropStreak {
   public:
    // Returns `passed`, except that a failure becomes nullopt until it has persisted.
    std::optional<bool> confirm(Instant now, std::optional<bool> passed);

   private:
    std::uint64_t checks_ = 0;
    Instant first_, last_;
  };
  struct RouteState {
    bool probe_failed = false;
    // Real connections pass although probes do not, so the firewall allows selected traffic.
    bool is_selective = false;
    Instant drops_replies_until;
    Instant drops_dns_until;
    DropStreak connections, replies, dns;
    bool was_on_link = false;   // the subnet had a connected route, other than on a tunnel
    bool lacked_route = false;  // at the previous check
  };
  enum class Probe : std::uint8_t { kSkipped, kNoRoute, kSent };

  bool is_disconnected(const NetworkView& network, const Prefix& range);
  Probe send_probe(io::Netlink& netlink, const Firewall& firewall, const Prefix& range) const;
  std::optional<Error> evaluate(const Prefix& range, const std::string& number, Probe probe,
                                OpenFirewall setting);
  void check_lans(const Firewall& firewall);
  bool has_increased(const std::string& counter);
  bool has_increased_recently(const std::string& counter);
  bool never_passes(const std::string& traffic);
  // Returns nullopt if there was no such traffic since the previous check.
  std::optional<bool> passes(const std::string& traffic);
  std::optional<bool> connections_pass(const std::string& number);

  const io::Tun& tun_;
  std::uint64_t table_version_ = 0;
  std::map<std::string, std::uint64_t> counters_, previous_;
  std::map<Prefix, RouteState> states_;
  std::map<Prefix, Error> blocked_;
  std::vector<Error> lan_problems_;
  Ranges routed_lans_;                             // at the previous check
  std::map<std::string, Instant> evidence_until_;  // by counter; a new table may be the remedy
};

}  // namespace ginnel::daemon
