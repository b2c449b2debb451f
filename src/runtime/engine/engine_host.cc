// Connects the node with its host: the host's interfaces and clock, and the addresses of hub names.
#include <algorithm>

#include "io/clock.h"
#include "runtime/config/values.h"
#include "runtime/engine/engine.h"
#include "runtime/identity_store/enrolment.h"

namespace ginnel::runtime {
namespace {

// The wall clock may be changed at any time, so the core is told the time this often.
constexpr Nanoseconds kWallEvery = 30s;
// The core need not know smaller changes at once.
constexpr Nanoseconds kWallStep = 1s;
// Shorter sleeps break no path and no NAT mapping. They may also be an error of measurement,
// because the two clocks are read one after the other.
constexpr Nanoseconds kSleepMin = 1s;

}  // namespace

std::vector<HubSource> Engine::hub_sources() const {
  return runtime::hub_sources(config(), prepared_.identity.enrolment);
}

// Literal addresses are known at once. The addresses of names follow later (watch_hub_names).
std::vector<node::HubAddress> Engine::hub_addresses() const {
  std::vector<node::HubAddress> out;
  for (const HubSource& hub : hub_sources()) {
    node::HubAddress& entry = out.emplace_back();
    entry.key = hub.key;
    for (const std::string& text : hub.texts) {
      if (entry.text.empty()) entry.text = text;
      if (const auto literal = Endpoint::parse(text)) entry.endpoints.push_back(*literal);
    }
  }
  return out;
}

// A sandbox may forbid news of the network. Then the node uses the addresses that hubs see.
void Engine::watch_host() {
  watch_hub_names();
  watch_router();
  wall_alarm_ = loop_->add_alarm([this] { tell_wall(); });
  tell_wall();
  auto watch = NetworkWatch::start(*loop_, [this](const HostNetwork& now) { tell_network(now); });
  if (watch) network_ = *std::move(watch);
}

void Engine::watch_router() {
  const crypto::Digest secret =
      crypto::hmac(prepared_.identity.identity.bytes(), {bytes_of("ginnel port mapping")});
  port_.emplace(*loop_, *node_, ForwardedPort::Options{config(), local(), secret, resolver_},
                [this](node::Notice notice) { tell(std::move(notice)); });
}

// Where only a proxy leads out, the resolver may wait many seconds for the name of a hub. So the
// proxy's own name comes first, and hubs are dialled through it before their names have an address.
void Engine::watch_hub_names() {
  std::vector<std::vector<std::string>> texts(1);
  if (carrier_ && carrier_->ways().proxy()) texts[0] = {carrier_->ways().proxy()->place};
  for (HubSource& hub : hub_sources()) texts.push_back(std::move(hub.texts));
  const std::size_t own = texts.size();
  if (config().hub && config().hub->public_at) {
    texts.push_back({config::hub_name_text(*config().hub->public_at)});
  }
  const auto tell_found = [this, own, texts](std::size_t i, std::vector<Endpoint> found) {
    if (i == 0) return carrier_->ways().set_proxy_endpoints(std::move(found));
    if (i == own) return tell_own_place(found);
    node_->set_hub_endpoints(io::now(), i - 1, name_for_tcp(texts[i], std::move(found)));
  };
  for (std::size_t i = 1; i < own && !texts[0].empty(); ++i) tell_found(i, {});
  hub_names_.emplace(*loop_, texts, resolver_, tell_found);
}

// The host's own name often means 127.0.1.1 on the host itself (/etc/hosts), and nobody else could
// use that. Then it is an address of the host, if that is a public one.
void Engine::tell_own_place(const std::vector<Endpoint>& endpoints) {
  const bool is_on_loopback = main_->local().address.is_loopback();
  const auto place = std::ranges::find_if(
      endpoints, [&](const Endpoint& at) { return at.address.is_loopback() == is_on_loopback; });
  if (place != endpoints.end()) return node_->set_public_endpoint(io::now(), *place);
  const auto own = node_->place().reachable_at();
  if (endpoints.empty() || !own || own->address.is_private()) return;
  node_->set_public_endpoint(io::now(), {own->address, endpoints.front().port});
}

// The uplink is the interface toward a hub. On a hub it is the interface with the address that the
// hub tells others.
std::optional<io::InterfaceIndex> Engine::uplink(const HostNetwork& network) const {
  Address toward = kAnywhere;
  const auto& place = config().hub ? config().hub->public_at : std::nullopt;
  if (place && place->endpoint()) toward = place->endpoint()->address;
  if (const auto hub = node_->attachment().endpoint()) toward = hub->address;
  return uplink_toward(network, toward, node_->self().addresses);
}

void Engine::tell_network(const HostNetwork& network) {
  if (network_handler_) network_handler_(network);
  if (carrier_) carrier_->set_addresses(network.addresses);
  const auto out = uplink(network);
  OwnAddresses own = addresses_of(network, out);
  node_->set_tunnels(io::now(), tunnels_of(network, out));
  if (addresses_handler_) addresses_handler_(own.addresses);
  node_->set_interfaces(io::now(), std::move(own.subnets), std::move(own.addresses),
                        main_->local().port);
  if (const auto mtu = out ? mtu_of(network, *out) : std::nullopt) node_->set_interface_mtu(*mtu);
  if (port_) port_->look(network);
}

// The boot-time clock continues while the machine sleeps, so a timer that ended meanwhile wakes the
// loop at once. After the sleep NAT mappings are gone, addresses and hubs may have changed, and the
// wall clock was set.
void Engine::notice_sleep() {
  const Nanoseconds slept = io::slept();
  const Nanoseconds more = slept - std::exchange(slept_, slept);
  if (more < kSleepMin) return;
  tell_wall();
  node_->resumed(io::now());
  if (network_) network_->look_soon();
  if (hub_names_) hub_names_->look_now();
  if (resumed_handler_) resumed_handler_(more);
}

// Another hub may need another interface. A hub that is down may have a new address.
void Engine::hubs_changed() {
  if (network_) network_->look_soon();
  if (hub_names_) hub_names_->set_urgent(!node_->attachment().has_all_hubs());
}

// A computer without a battery clock has the time only when NTP answers. It must not be out of its
// network for longer than that.
void Engine::notice_new_time() {
  const std::int64_t ahead_ns = io::wall().ns - io::now().ns;
  const Nanoseconds change{ahead_ns - wall_ahead_ns_};
  if (std::chrono::abs(change) >= kWallStep) tell_wall();
}

void Engine::tell_wall() {
  const Instant now = io::now();
  const Wall wall = io::wall();
  wall_ahead_ns_ = wall.ns - now.ns;
  node_->set_wall(now, wall);
  loop_->set(wall_alarm_, io::now() + kWallEvery);
}

}  // namespace ginnel::runtime
