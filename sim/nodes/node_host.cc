#include "sim/nodes/node_host.h"

#include <algorithm>

#include "base/drain.h"
#include "base/reader.h"
#include "base/timers.h"
#include "base/writer.h"
#include "node/core/identity/bootstrap.h"
#include "node/core/identity/epoch.h"
#include "node/messaging/streams.h"
#include "node/paths/port_search/port_search_manager.h"
#include "sim/world/machine.h"

namespace ginnel::sim {
namespace {

constexpr int kStartsPerBackup = 3;

// Passes each outgoing datagram to an observer, and chooses its socket.
class Tap {
 public:
  Tap(SendBatch& batch, const SearchSockets& sockets, const NodeHost::DatagramHandler& handler,
      const NodeHost::TcpHandler& tcp)
      : batch_(batch), sockets_(sockets), handler_(handler), tcp_(tcp) {}
  Bytes slot() { return slot_ = batch_.slot(); }
  void commit(Transmit transmit) {
    if (transmit.path == kTcp && tcp_) return tcp_(transmit.to, slot_.first(transmit.size));
    transmit.path = sockets_.outbound(transmit, slot_.first(transmit.size));
    if (handler_) handler_(slot_.first(transmit.size));
    batch_.commit(transmit);
  }

 private:
  SendBatch& batch_;
  const SearchSockets& sockets_;
  const NodeHost::DatagramHandler& handler_;
  const NodeHost::TcpHandler& tcp_;
  Bytes slot_;
};

Nanoseconds wall_offset(const Clock& clock) { return Nanoseconds{clock.wall.ns - clock.now.ns}; }

std::vector<Endpoint> parse_endpoints(const std::vector<std::string>& texts) {
  std::vector<Endpoint> out;
  for (const std::string& text : texts) {
    if (const auto endpoint = Endpoint::parse(text)) out.push_back(*endpoint);
  }
  return out;
}

}  // namespace

NodeHost::NodeHost(NodeSetup setup) : setup_(std::move(setup)), id_(setup_.identity.id()) {
  // Only the first hub has the root key before it starts.
  if (!setup_.identity.root_key) return;
  disk_["election"] = node::bootstrap_election(setup_.identity);
  kv_.bootstrap();
}

void NodeHost::start(const Clock& clock, Machine& machine) {
  machine_ = &machine;
  auto& hub = setup_.config.hub;
  // A peer's port is chosen once and kept, so that its NAT mapping survives a restart.
  if (port_ == 0 && hub) port_ = kHubPort;
  port_ = machine.bind(kSocket, port_).value_or(port_);
  if (hub && !hub->public_endpoint) {
    hub->public_endpoint = Endpoint{machine.addresses().front(), port_};
  }
  machine.bind(node::kProbeSocket, hub ? hub->probe_port : std::uint16_t{0});
  if (setup_.identity.chain.empty()) {
    start_joiner(clock);
  } else {
    start_node(clock);
  }
}

void NodeHost::start_joiner(const Clock& clock) {
  auto token = wire::parse_token(setup_.token);
  if (!token) return;
  node::Joiner::Options options;
  for (const wire::TokenHub& hub : token->hubs) {
    options.endpoints.push_back(parse_endpoints(hub.endpoints));
  }
  options.token = *std::move(token);
  options.name = setup_.name;
  joiner_ = std::make_unique<node::Joiner>(std::move(options), setup_.identity, machine_->rng(),
                                           clock.now, clock.wall);
}

std::optional<node::Rejection> NodeHost::rejection() const {
  return joiner_ ? joiner_->last_rejection() : std::nullopt;
}

void NodeHost::finish_join(const Clock& clock) {
  const auto& outcome = joiner_->outcome();
  if (!outcome || !*outcome) return;
  const node::JoinResult& joined = **outcome;
  setup_.identity.chain = joined.chain;
  setup_.config.network_name = joined.network_name;
  setup_.config.overlay_v4 = joined.overlay_v4;
  for (const wire::HubEntry& hub : joined.hubs) {
    setup_.config.hubs.push_back({hub.session, parse_endpoints(hub.endpoints)});
  }
  joiner_.reset();
  start_node(clock);
}

std::uint64_t NodeHost::next_epoch(const Clock& clock) {
  const ByteVector& last = disk_["epoch"];
  Reader r(last);
  const std::uint64_t number = r.u64le();
  const std::uint64_t epoch =
      node::next_epoch(r.finished() ? std::optional(number) : std::nullopt, clock.wall);
  ByteVector bytes(8);
  Writer(bytes).u64le(epoch);
  disk_["epoch"] = std::move(bytes);
  return epoch;
}

void NodeHost::start_node(const Clock& clock) {
  if (starts_++ % kStartsPerBackup == 0) backup_ = disk_;
  const auto stored = node::PersistentState::from_records(disk_);
  node_ = std::make_unique<node::Node>(setup_.config, setup_.identity.clone(), stored,
                                       next_epoch(clock), machine_->rng(), clock.now, clock.wall);
  wall_offset_ = wall_offset(clock);
  if (setup_.config.forwarding_threads) {
    dataplane_ = std::make_unique<VirtualDataplane>(*node_, machine_->rng());
  }
  if (setup_.all_channels) node_->receiver().subscribe("*");
  for (const std::string& channel : setup_.request_channels)
    node_->receiver().subscribe(channel, node::KcpStreamKind::kRequests);
  for (const std::string& channel : setup_.stream_channels) node_->streams().subscribe(channel);
  sync_interfaces(clock.now);
}

void NodeHost::roll_back_disk() { disk_ = backup_; }

// The keys and certificate survive in setup_. A peer picks a new port.
void NodeHost::wipe_disk() {
  disk_.clear();
  kv_ = {};
  if (!setup_.config.hub) port_ = 0;
}

std::unique_ptr<Host> NodeHost::clone() const {
  if (setup_.identity.chain.empty()) return nullptr;
  NodeSetup setup{.name = setup_.name,
                  .identity = setup_.identity.clone(),
                  .token = {},
                  .all_channels = false,
                  .config = setup_.config};
  auto out = std::make_unique<NodeHost>(std::move(setup));
  out->disk_ = disk_;
  out->port_ = port_;
  return out;
}

void NodeHost::crash() {
  joiner_.reset();
  dataplane_.reset();
  node_.reset();
  sockets_ = {};
  stored_tickets_.clear();
  next_.reset();
}

// Assumes a /24 or /64 for private addresses and a host route for public ones.
void NodeHost::sync_interfaces(Instant now) {
  const std::vector<Address> addresses = machine_->addresses();
  std::vector<Prefix> subnets;
  for (const Address& address : addresses) {
    const int host_bits = !address.is_private() ? 0 : address.is_v4() ? 8 : 64;
    subnets.push_back(Prefix::make(address, static_cast<std::uint8_t>(128 - host_bits)));
  }
  node_->set_interfaces(now, std::move(subnets), addresses, port_);
  std::vector<path::Uplink> uplinks;
  for (const AttachmentId id : machine_->attachments())
    uplinks.push_back({"eth" + std::to_string(id.value()), machine_->addresses(id)});
  node_->set_uplinks(now, std::move(uplinks));
}

void NodeHost::handle_network_change(const Clock& clock) {
  if (node_) sync_interfaces(clock.now);
}

// Mirrors the daemon's resume handling.
void NodeHost::handle_resumed(const Clock& clock) {
  if (!node_) return;
  sync_wall_clock(clock);
  sync_interfaces(clock.now);
  node_->handle_resume(clock.now);
}

void NodeHost::handle_too_big(const Clock& clock, const TooBig& error) {
  if (node_) node_->handle_too_large(clock.now, error.to, error.size);
}

void NodeHost::sync_wall_clock(const Clock& clock) {
  if (!node_ || wall_offset_ == wall_offset(clock)) return;
  wall_offset_ = wall_offset(clock);
  node_->set_wall(clock.now, clock.wall);
}

void NodeHost::handle_datagram(const Clock& clock, const Arrival& arrival, Bytes bytes) {
  sync_wall_clock(clock);
  received_bytes_ += bytes.size();
  if (joiner_) joiner_->handle_datagram(clock.now, arrival.path, arrival.from, bytes);
  if (const auto index = sockets_.index_of(arrival.path))
    return node_->port_searches().handle_datagram(clock.now, {*index, arrival.from}, bytes);
  const PathId path = SearchSockets::inbound(arrival.path);
  if (dataplane_ && path == kSocket) {
    return dataplane_->handle_datagram(clock.now, arrival.from, arrival.local.address, bytes);
  }
  if (node_) node_->handle_datagram(clock.now, path, arrival.from, bytes, arrival.local.address);
  if (on_decrypted_) on_decrypted_(arrival, bytes);
}

void NodeHost::send_packet(Instant now, ConstBytes packet) {
  if (dataplane_) return dataplane_->handle_tun_packet(now, packet);
  if (node_) node_->handle_tun_packet(now, packet);
}

void NodeHost::handle_timeout(const Clock& clock) {
  sync_wall_clock(clock);
  if (joiner_) joiner_->handle_timeout(clock.now);
  if (node_) node_->handle_timeout(clock.now);
}

void NodeHost::drain(const Clock& clock, SendBatch& batch) {
  Tap tap(batch, sockets_, on_datagram_, on_tcp_);
  if (joiner_) {
    next_ = ginnel::drain(*joiner_, clock.now, tap, [](auto) {});
    finish_join(clock);
  }
  if (!node_) return;
  // Send the data plane's packets first, since they were encrypted earlier.
  flush_dataplane(clock.now, batch);
  if (dataplane_) dataplane_->deliver_to_control(clock.now);
  while (const auto command = node_->port_searches().poll_command()) {
    sockets_.execute(*command, *machine_, batch);
    if (on_command_) on_command_(*command);
  }
  for (bool more = true; more;) {
    more = false;
    drain_output(*node_, clock.now, tap, [&](node::Event event) {
      handle(clock.now, std::move(event));
      more = true;
    });
    while (kv_.run(node_->kv())) more = true;
    for (const std::uint64_t ticket : std::exchange(stored_tickets_, {})) {
      node_->handle_stored(ticket);
      more = true;
    }
  }
  if (on_drained_) on_drained_();
  next_ = node_->next_timeout();
  if (!dataplane_) return;
  dataplane_->publish(clock.now);
  flush_dataplane(clock.now, batch);
  next_ = earlier(next_, dataplane_->next_timeout());
}

// Sends pending datagrams and delivers pending TUN packets.
void NodeHost::flush_dataplane(Instant now, SendBatch& batch) {
  if (!dataplane_) return;
  Tap tap(batch, sockets_, on_datagram_, on_tcp_);
  for (Bytes slot = tap.slot(); !slot.empty(); slot = tap.slot()) {
    const auto datagram = dataplane_->poll_datagram();
    if (!datagram) break;
    std::ranges::copy(datagram->bytes, slot.begin());
    tap.commit({.path = kSocket,
                .to = datagram->to,
                .source = datagram->source,
                .size = datagram->bytes.size()});
  }
  while (auto packet = dataplane_->poll_tun()) {
    if (on_event_) on_event_(now, node::TunPacket{*std::move(packet)});
  }
}

void NodeHost::handle(Instant now, node::Event event) {
  if (dataplane_ && dataplane_->handle(event)) return;
  const auto* request = std::get_if<node::StoreRequest>(&event);
  if (!request) {
    if (on_event_) on_event_(now, event);
    return;
  }
  if (request->name == "certificate") {
    setup_.identity.chain = request->bytes;
  } else {
    disk_[request->name] = request->bytes;
    stored_bytes_[request->name.substr(0, request->name.find('/'))] += request->bytes.size();
  }
  stored_tickets_.push_back(request->ticket);
}

}  // namespace ginnel::sim
