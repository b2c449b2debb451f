// Runs the DNS forwarder while this node has WireGuard clients or is an exit node. Event loop
// thread only.
#pragma once
#include "daemon/dns/dns_forwarder.h"
#include "runtime/engine/engine.h"

namespace ginnel::daemon {

// Maps all known nodes and WireGuard clients to their overlay addresses.
NameTable::Names collect_names(const node::Node& node);

class OverlayDns {
 public:
  explicit OverlayDns(runtime::Engine& engine) : engine_(engine) {}

  bool is_needed() const;
  // Call when names or clients change. `addresses` are the TUN device's addresses.
  void update(const std::vector<Address>& addresses);
  // Null if there are no clients or the server failed to start (see failure()).
  DnsForwarder* server() const { return servers_.empty() ? nullptr : servers_.front().get(); }
  const std::optional<Error>& failure() const { return failure_; }

 private:
  Result<std::unique_ptr<DnsForwarder>, Error> open(const Address& address);
  bool is_exit_node() const;

  runtime::Engine& engine_;
  std::vector<std::unique_ptr<DnsForwarder>> servers_;  // one per address
  std::optional<Error> failure_;
};

}  // namespace ginnel::daemon
