// Steers underlay packets through the uplink that has their source address. The kernel routes by
// destination, so a source address alone would leave through the wrong interface.
//
// Needs no privileges. Thread-safe. resolve() never allocates, and takes no lock on a host with a
// single uplink.
#pragma once
#include <atomic>
#include <map>
#include <mutex>

#include "base/prefix_set.h"
#include "io/network_state.h"

namespace ginnel::io {

struct Egress {
  Address source{};            // chosen by the kernel if unspecified
  InterfaceIndex interface{};  // likewise if 0
  friend bool operator==(const Egress&, const Egress&) = default;
};

struct EgressRules {
  // By source address; nullopt drops the packet. 0.0.0.0 and :: match packets without a source.
  std::map<Address, std::optional<Egress>> by_source;
  PrefixSet exempt;  // destinations that do not follow a default route
};

class EgressPolicy {
 public:
  void set(EgressRules rules);
  // Returns nullopt if the packet must not be sent.
  std::optional<Egress> resolve(const Address& to, const Address& source) const;

 private:
  std::atomic<bool> has_rules_{false};
  mutable std::mutex mutex_;
  EgressRules rules_;  // guarded by mutex_
};

}  // namespace ginnel::io
