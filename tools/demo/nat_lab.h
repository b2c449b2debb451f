// An emulated internet: network namespaces connected by veth pairs, with two NATs.
//
//   alice 192.168.20.2 -- [router-a 198.51.100.20] --+
//                                                    +-- [internet] -- hub 203.0.113.7
//   bob   192.168.30.2 -- [router-b 192.0.2.30]    --+
//
// The host's network is not modified. Names are prefixed with "gd<pid>-" so that demos can run
// concurrently.
#pragma once
#include <ginnel/error.h>

#include <string>
#include <string_view>

#include "tools/demo/process.h"

namespace ginnel::demo {

inline constexpr std::string_view kHubAddress = "203.0.113.7";
inline constexpr std::string_view kAliceRouter = "198.51.100.20";
inline constexpr std::string_view kBobRouter = "192.0.2.30";

// An nftables masquerading router. Linux preserves ports, so mapping is endpoint-independent.
// Filtering is by address and port, or by address only with `address_restricted`.
struct Nat {
  std::string_view lan;  // "192.168.20.0/24"
  bool address_restricted = false;
};
std::string nat_rules(const Nat& nat);

class NatLab {
 public:
  // Cleans up on failure.
  static Result<NatLab, Error> build(const Deadline& deadline);
  NatLab(NatLab&& other) noexcept : prefix_(std::exchange(other.prefix_, "")) {}
  NatLab& operator=(NatLab&&) = delete;
  ~NatLab();  // deletes the namespaces

  // Gives alice a second default route, with a higher metric, through eth1 and "router-c".
  Result<void, Error> add_backup_uplink(const Deadline& deadline) const;

  // Returns the namespace name for "hub", "alice" or "bob".
  std::string netns(std::string_view host) const { return prefix_ + std::string(host); }

 private:
  explicit NatLab(std::string prefix) : prefix_(std::move(prefix)) {}

  std::string prefix_;  // empty if moved from
};

}  // namespace ginnel::demo
