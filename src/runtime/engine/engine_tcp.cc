// Engine: TCP fallback setup.
#include <algorithm>

#include "base/problem_ids.h"
#include "config/values.h"
#include "io/clock.h"
#include "node/node.h"
#include "node/paths/tcp_fallback/transport_manager.h"
#include "runtime/engine/engine.h"

namespace ginnel::runtime {

Result<void, Error> Engine::open_tcp_transport() {
  if (!config().link.tcp) return {};
  auto created = tcp_transport::TcpTransport::make(
      *loop_, {config().network.proxy, startup_state_.get_environment},
      [this](const tcp_fallback::TcpEvent& report) {
        node_->transports().handle_report(io::now(), report);
      });
  if (!created) return Fail(created.error());
  tcp_transport_ = *std::move(created);
  tcp_transport_->set_egress_lookup([this](const Address& to) {
    return egress_.resolve(to, node_->local_endpoints().uplink_source(to));
  });
  if (auto listening = listen_for_tcp(); !listening || forwarding_threads_) return listening;
  return loop_->watch(tcp()->fd(), {.read = true},
                      [this](io::Ready) { deliver_to_core(kTcp, tcp()->receive(io::now())); });
}

// Failing to bind is fatal only for the ports configured in hub.tcp.
Result<void, Error> Engine::listen_for_tcp() {
  const auto& hub = config().hub;
  const auto primary = tcp_transport_->listen({local(), hub.has_value(), true});
  if (!hub) return {};
  if (!primary) {
    post_notice({node::Notice::Level::kWarning, primary.error().code,
                 primary.error().text + ": nodes without UDP cannot reach this hub on that port"});
  }
  for (const Endpoint& endpoint : hub->tcp) {
    if (primary && endpoint.port == primary->port) continue;
    const auto listener = tcp_transport_->listen({endpoint, true});
    if (listener) continue;
    const auto code = listener.error().code;
    const std::string text = "hub.tcp: " + listener.error().text;
    if (code == Errc::kPortBusy) return Fail(Error{code, text, hints::kUseReverseProxy});
    return Fail(Error{
        code, text, "use a local address; ports below 1024 require root or CAP_NET_BIND_SERVICE"});
  }
  return {};
}

void Engine::add_tcp_addresses(node::HubConfig& out) const {
  const config::Config::Hub& hub = *config().hub;
  if (!tcp_transport_ || hub.public_addresses.empty()) return;
  std::set<std::uint16_t> ports;
  for (const Endpoint& endpoint : hub.tcp) {
    const bool is_hidden = endpoint.address.is_loopback() && !local().address.is_loopback();
    if (!is_hidden && endpoint.port != local().port) ports.insert(endpoint.port);
  }
  if (hub.tcp_front && hub.tcp_front->host == hub.public_addresses.front().host) {
    ports.insert(hub.tcp_front->port);
  } else if (hub.tcp_front) {
    out.tcp_front = config::format_hub_address(*hub.tcp_front);
  }
  ports.erase(hub.public_addresses.front().port);
  out.tcp_ports.assign(ports.begin(), ports.end());
}

// `resolved` holds the endpoints of all `names`.
std::vector<Endpoint> Engine::register_tcp_names(const std::vector<std::string>& names,
                                                 std::vector<Endpoint> resolved) {
  if (!tcp_transport_) return resolved;
  std::vector<Endpoint> out;
  for (const std::string& text : names) {
    std::vector<Endpoint> matching = resolved;
    std::erase_if(matching, [&](const Endpoint& endpoint) {
      return !text.ends_with(":" + std::to_string(endpoint.port));
    });
    std::ranges::copy(tcp_transport_->planner().record_name(text, std::move(matching)),
                      std::back_inserter(out));
  }
  return out;
}

}  // namespace ginnel::runtime
