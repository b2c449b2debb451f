// Supplies the node's externally forwarded endpoint, from `node.public` or by port mapping
// (proto/portmap). Call update() whenever the host's network or a hub changes.
//
// Runs on the loop thread. The loop, node and configuration must outlive it.
#pragma once
#include "config/config.h"
#include "crypto/hash.h"
#include "io/egress.h"
#include "node/core/events.h"
#include "proto/portmap/lease.h"
#include "runtime/engine/host_network.h"
#include "runtime/engine/hub_resolver.h"
#include "runtime/portmap/report.h"

namespace ginnel::node {
class Node;
}

namespace ginnel::runtime {

class ForwardedPort {
 public:
  struct Options {
    const config::Config& config;
    Endpoint socket;
    crypto::Digest secret;  // stable across restarts, to reclaim a mapping after a crash
    HubResolver::Mode resolver;
  };
  using NoticeHandler = std::function<void(node::Notice)>;
  // If releasing the mapping takes longer than this, it is left to expire.
  static constexpr Nanoseconds kReleaseTimeout = 500ms;

  ForwardedPort(io::EventLoop& loop, node::Node& node, const Options& options,
                NoticeHandler on_notice);
  // Releases the mapping, blocking for up to kReleaseTimeout.
  ~ForwardedPort();
  ForwardedPort(const ForwardedPort&) = delete;

  void update(const HostNetwork& network, const io::EgressPolicy& policy);
  portmap::Report report() const;

 private:
  struct Mapping;
  void use_configured_endpoint(const std::vector<Endpoint>& endpoints);
  void start(const portmap::Lan& lan);
  void publish();

  io::EventLoop& loop_;
  node::Node& node_;
  Options options_;
  NoticeHandler on_notice_;
  std::optional<HubResolver> resolver_;  // resolves node.public
  std::optional<Address> hub_;           // the last reachable hub
  std::unique_ptr<Mapping> mapping_;
  std::optional<portmap::Lease> lease_;  // as last given to the node
};

// Detects the router's port mapping protocols without creating a mapping, for a standalone
// `netcheck`. Blocks for up to 2 s. `hub` is a reachable hub.
portmap::Report probe_router(const config::Config& config, const HostNetwork& network,
                             const std::optional<Address>& hub);

}  // namespace ginnel::runtime
