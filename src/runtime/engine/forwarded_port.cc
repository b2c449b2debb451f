#include "runtime/engine/forwarded_port.h"

#include <algorithm>

#include "base/reader.h"
#include "config/values.h"
#include "io/clock.h"
#include "node/node.h"
#include "node/reporting/status_view.h"
#include "runtime/portmap/lan.h"
#include "runtime/portmap/router_link.h"

namespace ginnel::runtime {
namespace {

// Returns nullopt if the configuration allows port mapping.
std::optional<portmap::Report> fixed_port_report(const config::Config& config) {
  if (config.node.public_address) {
    const std::string external = config::format_hub_address(*config.node.public_address);
    return portmap::Report{"manual", external + " is forwarded to this node (node.public)",
                           external};
  }
  if (config.hub) return portmap::Report{"off", "not attempted: hubs use hub.public"};
  if (!config.portmap.enable)
    return portmap::Report{"off", "not attempted: portmap.enable is false"};
  return std::nullopt;
}

// Leaves the router alone if the hub is on this host, as in tests and demos.
std::optional<portmap::Lan> lan_toward(const HostNetwork& network,
                                       const std::optional<Address>& hub, const Endpoint& socket,
                                       io::InterfaceIndex selected = {}) {
  if (!hub || std::ranges::count(network.addresses, *hub, &io::InterfaceAddress::address) > 0) {
    return std::nullopt;
  }
  const auto uplink =
      selected != io::InterfaceIndex() ? selected : uplink_toward(network, *hub, {});
  if (!uplink) return std::nullopt;
  return portmap::find_lan(network.addresses, network.routes, *uplink, socket);
}

}  // namespace

struct ForwardedPort::Mapping {
  explicit Mapping(const portmap::Mapper::Options& options) : mapper(options, io::now()) {}
  portmap::Mapper mapper;
  std::optional<portmap::RouterLink> link;
};

ForwardedPort::ForwardedPort(io::EventLoop& loop, node::Node& node, const Options& options,
                             NoticeHandler on_notice)
    : loop_(loop), node_(node), options_(options), on_notice_(std::move(on_notice)) {
  const auto& setting = options.config.node.public_address;
  if (!setting) return;
  if (const auto literal = setting->endpoint()) use_configured_endpoint({*literal});
  const std::vector<std::vector<std::string>> names = {{config::format_hub_address(*setting)}};
  resolver_.emplace(
      loop, names, options.resolver,
      [this](std::size_t, const std::vector<Endpoint>& found) { use_configured_endpoint(found); });
}

ForwardedPort::~ForwardedPort() {
  if (!mapping_) return;
  mapping_->link.reset();
  mapping_->mapper.release(io::now());
  portmap::run_to_completion(mapping_->mapper, kReleaseTimeout);
}

// Prefers IPv4, since that is what routers forward.
void ForwardedPort::use_configured_endpoint(const std::vector<Endpoint>& endpoints) {
  if (endpoints.empty()) return;
  const Endpoint best = std::ranges::max(
      endpoints, {}, [](const Endpoint& external) { return external.address.is_v4(); });
  node_.set_forwarded(io::now(), path::Candidate{path::CandidateKind::kPublic, best});
}

// Also called when a hub's state changes, since that may indicate a router restart. After a move to
// another LAN, the old lease is left to expire.
void ForwardedPort::update(const HostNetwork& network, const io::EgressPolicy& policy) {
  if (fixed_port_report(options_.config) || node_.local_endpoints().is_on_loopback()) return;
  const auto hub = node_.hub_client().endpoint();
  if (hub && node_.hub_client().has_online_hub()) hub_ = hub->address;
  const auto egress =
      hub_ ? policy.resolve(*hub_, node_.local_endpoints().uplink_source(*hub_)) : std::nullopt;
  const auto lan =
      egress ? lan_toward(network, hub_, options_.socket, egress->interface) : std::nullopt;
  if (mapping_ && lan == mapping_->mapper.lan()) {
    mapping_->mapper.refresh(io::now());
    return mapping_->link->pump();
  }
  mapping_.reset();
  if (lan) start(*lan);
  publish();
}

void ForwardedPort::start(const portmap::Lan& lan) {
  const crypto::Mac nonce = crypto::mac16(options_.secret, {bytes_of(lan.host.text())});
  const auto seconds = static_cast<std::uint32_t>(options_.config.portmap.lease / 1s);
  mapping_ =
      std::make_unique<Mapping>(portmap::Mapper::Options{lan, Reader(nonce).array<12>(), seconds});
  mapping_->link.emplace(loop_, mapping_->mapper, [this] { publish(); });
}

void ForwardedPort::publish() {
  const auto lease = mapping_ ? mapping_->mapper.status().lease : std::nullopt;
  if (std::exchange(lease_, lease) == lease) return;
  std::optional<path::Candidate> candidate;
  if (lease) candidate = {path::CandidateKind::kMapped, lease->external};
  node_.set_forwarded(io::now(), candidate);
  on_notice_(
      {.text = std::string(lease ? "port mapped: " : "port mapping lost: ") + report().text});
}

portmap::Report ForwardedPort::report() const {
  if (mapping_) return portmap::make_report(mapping_->mapper);
  return fixed_port_report(options_.config).value_or(portmap::Report{});
}

portmap::Report probe_router(const config::Config& config, const HostNetwork& network,
                             const std::optional<Address>& hub) {
  if (const auto fixed = fixed_port_report(config)) return *fixed;
  const auto lan = lan_toward(network, hub, config.node.listen.value_or(Endpoint{}));
  if (!lan) return {};
  portmap::Mapper mapper({.lan = *lan, .discover_only = true}, io::now());
  portmap::run_to_completion(mapper, 1min);  // discovery times out sooner
  return portmap::make_report(mapper);
}

}  // namespace ginnel::runtime
