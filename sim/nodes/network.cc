#include "sim/nodes/network.h"

#include <algorithm>

#include "base/assert.h"
#include "base/writer.h"
#include "node/admin/administration.h"
#include "node/core/identity/bootstrap.h"
#include "node/members/directory/directory_client.h"
#include "node/members/gossip/cluster.h"
#include "node/reporting/status_view.h"

namespace ginnel::sim {
namespace {

const Prefix kOverlay = *Prefix::parse("10.66.0.0/16");

bool is_stream_event(const node::Event& event) {
  return std::holds_alternative<node::StreamOpened>(event) ||
         std::holds_alternative<node::StreamIncoming>(event) ||
         std::holds_alternative<node::StreamReadable>(event) ||
         std::holds_alternative<node::StreamWritable>(event);
}

}  // namespace

Network::Network(World& world, Workload& workload, double dataplane_ratio)
    : world_(world),
      workload_(workload),
      dataplane_ratio_(dataplane_ratio),
      rng_(world.fork("network")) {}

MachineId Network::add_hub(const std::string& name, SiteBuilder& sites, const Site& site) {
  NodeSetup setup{.name = name, .identity = {}, .token = {}, .config = {}};
  setup.config.hub = node::HubConfig{.public_endpoint = {}, .probe_port = kHubPort + 1};
  setup.config.relay_rate = relay_rate_;
  if (hubs_.empty()) {
    auto identity = node::create_network({name, kOverlay}, rng_, world_.wall());
    GINNEL_ASSERT(identity);
    setup.identity = *std::move(identity);
    setup.config.network_name = "home";
    setup.config.overlay_v4 = kOverlay;
    network_ = setup.identity.network;
  } else {
    setup.identity = node::make_identity(Role::kHub, network_, rng_);
    const node::InviteOptions options{.role = Role::kHub, .name = name};
    setup.token = node(hubs_.front())->admin().invite(world_.now(), options).value();
    world_.poke(hubs_.front());
  }
  const MachineId id = add(std::move(setup), sites, site, {});
  hubs_.push_back(id);
  return id;
}

MachineId Network::add_peer(const std::string& name, SiteBuilder& sites, const Site& site,
                            const Placement& placement) {
  NodeSetup setup{.name = name,
                  .identity = node::make_identity(Role::kPeer, network_, rng_),
                  .token = node(hubs_.front())->admin().invite(world_.now(), {}).value(),
                  .config = {}};
  setup.config.peer_relay = peer_relay_rate_.has_value();
  setup.config.relay_rate = peer_relay_rate_.value_or(relay::kUnlimited);
  world_.poke(hubs_.front());
  return add(std::move(setup), sites, site, placement);
}

MachineId Network::add(NodeSetup setup, SiteBuilder& sites, const Site& site,
                       const Placement& placement) {
  setup.config.forwarding_threads = rng_.chance(dataplane_ratio_);
  setup.config.gossip = gossip_;
  setup.config.repair = repair_;
  setup.config.watch_limit = watch_limit_;
  setup.config.port_search = true;
  if (rekey_after_) setup.config.rekey_after = *rekey_after_;
  setup.all_channels = is_subscribed_;
  setup.request_channels = workload_.request_channels();
  setup.stream_channels = workload_.stream_channels();
  if (edit_config_) edit_config_(setup.config);
  const std::string name = setup.name;
  const Id node_id = setup.identity.id();
  auto created = std::make_unique<NodeHost>(std::move(setup));
  NodeHost& host = *created;
  const MachineId id = world_.add_machine(name, std::move(created));
  host.on_event([this, id](Instant now, const node::Event& event) { handle(id, now, event); });
  host.on_datagram([this, id](ConstBytes bytes) { workload_.on_datagram_sent(id, bytes); });
  sites.attach(id, site, placement);
  nodes_.push_back(id);
  by_id_.emplace(node_id, id);
  world_.start(id);
  return id;
}

void Network::handle(MachineId at, Instant, const node::Event& event) {
  if (const auto* ready = std::get_if<node::MessageReady>(&event)) {
    deliver_messages(at, *ready);
  } else if (const auto* request_ready = std::get_if<node::RequestReady>(&event)) {
    deliver_requests(at, *request_ready);
  } else if (const auto* replied = std::get_if<node::RequestCompleted>(&event)) {
    workload_.on_reply(at, *replied);
  } else if (const auto* packet = std::get_if<node::TunPacket>(&event)) {
    workload_.on_packet(at, packet->bytes);
  } else if (const auto* settled = std::get_if<node::AckCompleted>(&event)) {
    workload_.on_ack_result(at, *settled);
  } else if (const auto* undelivered = std::get_if<node::Undelivered>(&event)) {
    const auto to = by_id_.find(undelivered->peer);
    if (to != by_id_.end())
      workload_.on_undelivered(at, to->second, undelivered->channel,
                               wire::first_message(*undelivered->batch));
  } else if (is_stream_event(event)) {
    workload_.on_stream_event(at, event);
  }
}

void Network::deliver_messages(MachineId at, const node::MessageReady& ready) {
  node::Node& node = *this->node(at);
  const auto from = by_id_.find(ready.from);
  GINNEL_ASSERT(from != by_id_.end());
  while (const auto message = node.receiver().take(world_.now(), ready.from, ready.channel)) {
    workload_.on_message(at, from->second, ready.channel, message->first_message());
    node.receiver().acknowledge(*message);
  }
}

void Network::deliver_requests(MachineId at, const node::RequestReady& ready) {
  node::Node& node = *this->node(at);
  const auto from = by_id_.find(ready.from);
  GINNEL_ASSERT(from != by_id_.end());
  while (const auto request = node.receiver().take(world_.now(), ready.from, ready.channel,
                                                   node::KcpStreamKind::kRequests)) {
    workload_.on_request(at, from->second, *request);
  }
}

bool Network::send(MachineId from, MachineId to, std::string_view channel, ConstBytes bytes) {
  node::Node* node = this->node(from);
  if (!node) return false;
  const bool done =
      node->messages().send(world_.now(), host(to).id().text(), channel, bytes).has_value();
  world_.poke(from);
  return done;
}

bool Network::send_acked(MachineId from, MachineId to, std::uint64_t call, std::string_view channel,
                         ConstBytes bytes, Nanoseconds timeout) {
  node::Node* node = this->node(from);
  if (!node) return false;
  node->messages().send_acked(world_.now(), call, host(to).id().text(), channel, bytes, timeout);
  world_.poke(from);
  return true;
}

bool Network::request(MachineId from, MachineId to, std::uint64_t call, std::string_view channel,
                      ConstBytes bytes, Nanoseconds timeout) {
  node::Node* node = this->node(from);
  if (!node) return false;
  node->messages().request(world_.now(), call, host(to).id().text(), channel, bytes, timeout);
  world_.poke(from);
  return true;
}

void Network::reply(MachineId at, const node::IncomingParcel& request, ConstBytes bytes) {
  node::Node* node = this->node(at);
  if (!node) return;
  node->messages().reply(world_.now(), request, {.data = bytes});
  world_.poke(at);
}

bool Network::send_packet(MachineId from, ConstBytes packet) {
  if (!node(from)) return false;
  if (const Instant at = world_.runs_at(from); at > world_.now()) {
    world_.call_at(at, [this, from, copy = to_vector(packet)](World&) { send_packet(from, copy); });
    return true;
  }
  host(from).send_packet(world_.now(), packet);
  world_.poke(from);
  return true;
}

void Network::send_ip(MachineId from, MachineId to, ByteVector packet) {
  constexpr std::size_t kSourceOffset = 12;
  Writer(Bytes(packet).subspan(kSourceOffset))
      .put(overlay(from).value().wire())
      .put(overlay(to).value().wire());
  send_packet(from, packet);
}

std::optional<Address> Network::overlay(MachineId machine, bool v6) {
  const node::Node* node = this->node(machine);
  if (!node) return std::nullopt;
  for (const Address& address : node->self().addresses) {
    if (address.is_v4() != v6) return address;
  }
  return std::nullopt;
}

bool Network::sees_online(MachineId at, MachineId peer) {
  const node::Node* node = this->node(at);
  if (!node) return false;
  const auto info = node->status().peer_info(world_.now(), host(peer).id());
  return info && info->state == PeerState::kOnline;
}

bool Network::all_peers_online() {
  for (const MachineId at : nodes_) {
    for (const MachineId peer : nodes_) {
      const Id id = host(peer).id();
      const bool is_unused = node(at) && node(at)->directory_client().is_partial() &&
                             !id.is_hub() && !node(at)->directory().find(id);
      if (at != peer && !is_unused && !sees_online(at, peer)) return false;
    }
  }
  return true;
}

void Network::watch_all() {
  for (const MachineId at : nodes_) {
    if (!node(at) || !node(at)->directory_client().is_on_demand()) continue;
    node(at)->directory_client().watch_all(world_.now());
    world_.poke(at);
  }
}

bool Network::gossip_converged() {
  return std::ranges::all_of(nodes_, [&](MachineId machine) {
    node::Node* const node = this->node(machine);
    swim::Agent* const agent = node ? node->cluster().agent() : nullptr;
    return !agent || agent->swim().alive_count() == nodes_.size();
  });
}

PathKind Network::path(MachineId from, MachineId to) {
  const node::Node* node = this->node(from);
  const auto info = node ? node->status().peer_info(world_.now(), host(to).id()) : std::nullopt;
  return info ? info->path.kind : PathKind::kNone;
}

std::string Network::describe(MachineId from, MachineId to) {
  const node::Node* node = this->node(from);
  const auto info = node ? node->status().peer_info(world_.now(), host(to).id()) : std::nullopt;
  if (!info) return "unknown peer";
  std::string out(peer_state_name(info->state));
  out += ", " + std::string(path_kind_name(info->path.kind)) + " " + info->path.via +
         info->path.endpoint + " " + info->path.reason + "; hubs:";
  for (const node::HubStatus& hub : node->status().snapshot(world_.now()).hubs) {
    out += " " + hub.name + " " + std::string(peer_state_name(hub.state));
  }
  return out;
}

bool Network::wait(Nanoseconds limit, const std::function<bool()>& condition, Nanoseconds step) {
  const Instant end = world_.now() + limit;
  while (!condition()) {
    if (world_.now() >= end) return false;
    world_.run_for(step);
  }
  return true;
}

}  // namespace ginnel::sim
