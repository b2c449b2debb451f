// Gives the node its TCP: the ports on which it listens, and the names by which it dials.
#include <algorithm>

#include "io/clock.h"
#include "runtime/config/values.h"
#include "runtime/engine/engine.h"

namespace ginnel::runtime {

Result<void, Error> Engine::open_carrier() {
  if (!config().link.tcp) return {};
  auto made = carrier::Carrier::make(*loop_, {config().network.proxy, prepared_.get_environment},
                                     [this](const transport::Report& told) {
                                       node_->transports().handle_report(io::now(), told);
                                     });
  if (!made) return Fail(made.error());
  carrier_ = *std::move(made);
  if (auto listens = listen_for_tcp(); !listens || forwarding_threads_) return listens;
  return loop_->watch(tcp()->fd(), {.read = true},
                      [this](io::Ready) { give_to_core(kTcp, tcp()->receive(io::now())); });
}

// A node runs without the TCP port that nobody has asked for, but not without those of hub.tcp.
Result<void, Error> Engine::listen_for_tcp() {
  const auto& hub = config().hub;
  const auto own = carrier_->listen({local(), hub.has_value(), true});
  if (!hub) return {};
  if (!own) {
    tell({node::Notice::Level::kWarning, std::string(code_name(own.error().code)),
          own.error().text + ": nodes without UDP cannot reach this hub there"});
  }
  for (const Endpoint& at : hub->tcp) {
    if (own && at.port == own->port) continue;
    const auto more = carrier_->listen({at, true});
    if (more) continue;
    const bool is_busy = more.error().code == Errc::kPortBusy;
    return Fail(Error{more.error().code, "hub.tcp: " + more.error().text,
                      is_busy
                          ? "a web server there can stand in front of the hub: see hub.tcp_front "
                            "in `ginnel help config`"
                          : "choose an address of this host; a port below 1024 needs root, or "
                            "CAP_NET_BIND_SERVICE"});
  }
  return {};
}

void Engine::add_tcp_places(node::HubConfig& out) const {
  const config::Config::Hub& hub = *config().hub;
  if (!carrier_ || !hub.public_at) return;
  std::set<std::uint16_t> ports;
  for (const Endpoint& at : hub.tcp) {
    const bool is_hidden = at.address.is_loopback() && !local().address.is_loopback();
    if (!is_hidden && at.port != local().port) ports.insert(at.port);
  }
  if (hub.tcp_front && hub.tcp_front->host == hub.public_at->host) {
    ports.insert(hub.tcp_front->port);
  } else if (hub.tcp_front) {
    out.tcp_front = config::hub_name_text(*hub.tcp_front);
  }
  ports.erase(hub.public_at->port);
  out.tcp_ports.assign(ports.begin(), ports.end());
}

// `found`: the endpoints of all `texts` together.
std::vector<Endpoint> Engine::name_for_tcp(const std::vector<std::string>& texts,
                                           std::vector<Endpoint> found) {
  if (!carrier_) return found;
  std::vector<Endpoint> out;
  for (const std::string& text : texts) {
    std::vector<Endpoint> own = found;
    std::erase_if(
        own, [&](const Endpoint& at) { return !text.ends_with(":" + std::to_string(at.port)); });
    std::ranges::copy(carrier_->ways().name(text, std::move(own)), std::back_inserter(out));
  }
  return out;
}

}  // namespace ginnel::runtime
