// Runs the DNS server for WireGuard clients while this node has any. Event loop thread only.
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
  DnsForwarder* server() const { return server_.get(); }
  const std::optional<Error>& failure() const { return failure_; }

 private:
  Result<std::unique_ptr<DnsForwarder>, Error> open(const std::vector<Address>& addresses);

  runtime::Engine& engine_;
  std::unique_ptr<DnsForwarder> server_;
  std::optional<Error> failure_;
};

}  // namespace ginnel::daemon
