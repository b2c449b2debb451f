#include "sim/network.h"

#include <algorithm>

#include "base/assert.h"
#include "node/identity/founder.h"

namespace ginnel::sim {
namespace {

const Prefix kOverlay = *Prefix::parse("10.66.0.0/16");

bool is_of_streams(const node::Event& event) {
  return std::holds_alternative<node::StreamOpened>(event) ||
         std::holds_alternative<node::StreamOffered>(event) ||
         std::holds_alternative<node::StreamReadable>(event) ||
         std::holds_alternative<node::StreamWritable>(event);
}

}  // namespace

Network::Network(World& world, Programs& programs, double planes)
    : world_(world), programs_(programs), planes_(planes), rng_(world.fork("network")) {}

MachineId Network::add_hub(const std::string& name, Places& places, const Site& site) {
  NodeSetup setup{.name = name, .identity = {}, .token = {}, .config = {}};
  setup.config.hub =
      node::HubConfig{.public_endpoint = {}, .probe_port = kHubPort + 1, .relay_rate = relay_rate_};
  if (hubs_.empty()) {
    auto founded = node::found_network({name, kOverlay}, rng_, world_.wall());
    GINNEL_ASSERT(founded);
    setup.identity = *std::move(founded);
    setup.config.network_name = "home";
    setup.config.overlay_v4 = kOverlay;
    network_ = setup.identity.network;
  } else {
    setup.identity = node::make_identity(Role::kHub, network_, rng_);
    setup.token = node(hubs_.front())->hub().invite(world_.now(), {.role = Role::kHub}).value();
    world_.poke(hubs_.front());
  }
  const MachineId id = add(std::move(setup), places, site, {});
  hubs_.push_back(id);
  return id;
}

MachineId Network::add_peer(const std::string& name, Places& places, const Site& site,
                            const Spot& spot) {
  NodeSetup setup{.name = name,
                  .identity = node::make_identity(Role::kPeer, network_, rng_),
                  .token = node(hubs_.front())->hub().invite(world_.now(), {}).value(),
                  .config = {}};
  world_.poke(hubs_.front());
  return add(std::move(setup), places, site, spot);
}

MachineId Network::add(NodeSetup setup, Places& places, const Site& site, const Spot& spot) {
  setup.config.forwarding_threads = rng_.chance(planes_);
  setup.config.gossip = gossip_;
  if (rekey_after_) setup.config.rekey_after = *rekey_after_;
  setup.replies_on = programs_.replies_on();
  setup.streams_on = programs_.streams_on();
  const std::string name = setup.name;
  const Id node_id = setup.identity.id();
  auto made = std::make_unique<NodeHost>(std::move(setup));
  NodeHost& host = *made;
  const MachineId id = world_.add_machine(name, std::move(made));
  host.on_event([this, id](Instant now, const node::Event& event) { handle(id, now, event); });
  host.on_datagram([this, id](ConstBytes bytes) { programs_.datagram_sent(id, bytes); });
  places.put(id, site, spot);
  nodes_.push_back(id);
  by_id_.emplace(node_id, id);
  world_.start(id);
  return id;
}

void Network::handle(MachineId at, Instant, const node::Event& event) {
  if (const auto* ready = std::get_if<node::MessageReady>(&event)) {
    take_messages(at, *ready);
  } else if (const auto* asked = std::get_if<node::RequestReady>(&event)) {
    take_requests(at, *asked);
  } else if (const auto* replied = std::get_if<node::RequestSettled>(&event)) {
    programs_.replied(at, *replied);
  } else if (const auto* packet = std::get_if<node::TunPacket>(&event)) {
    programs_.packet(at, packet->bytes);
  } else if (const auto* settled = std::get_if<node::AckSettled>(&event)) {
    programs_.settled(at, *settled);
  } else if (const auto* back = std::get_if<node::Undelivered>(&event)) {
    const auto to = by_id_.find(back->peer);
    if (to != by_id_.end()) programs_.undelivered(at, to->second, back->channel, back->data);
  } else if (is_of_streams(event)) {
    programs_.stream(at, event);
  }
}

void Network::take_messages(MachineId at, const node::MessageReady& ready) {
  node::Node& node = *this->node(at);
  const auto from = by_id_.find(ready.from);
  GINNEL_ASSERT(from != by_id_.end());
  while (const auto message = node.messages().take(ready.from, ready.channel)) {
    programs_.message(at, from->second, ready.channel, message->data);
    node.messages().taken(ready.from, message->id);
  }
}

void Network::take_requests(MachineId at, const node::RequestReady& ready) {
  node::Node& node = *this->node(at);
  const auto from = by_id_.find(ready.from);
  GINNEL_ASSERT(from != by_id_.end());
  while (const auto request = node.requests().take(ready.from, ready.channel)) {
    programs_.request(at, from->second, ready.channel, request->id, request->data);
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
                         ConstBytes bytes, Nanoseconds deadline) {
  node::Node* node = this->node(from);
  if (!node) return false;
  node->messages().send_acked(world_.now(), call, {host(to).id().text()}, channel, bytes, deadline);
  world_.poke(from);
  return true;
}

bool Network::request(MachineId from, MachineId to, std::uint64_t call, std::string_view channel,
                      ConstBytes bytes, Nanoseconds deadline) {
  node::Node* node = this->node(from);
  if (!node) return false;
  node->requests().ask(world_.now(), call, host(to).id().text(), channel, bytes, deadline);
  world_.poke(from);
  return true;
}

Result<void, Error> Network::reply(MachineId at, MachineId to, std::uint64_t request,
                                   ConstBytes bytes) {
  node::Node* node = this->node(at);
  if (!node) return Fail(Error{Errc::kClosed, "no node runs here", ""});
  auto out = node->requests().reply(world_.now(), host(to).id(), request,
                                    control::ReplyCode::kAnswered, bytes);
  world_.poke(at);
  return out;
}

bool Network::send_packet(MachineId from, ConstBytes packet) {
  if (!node(from)) return false;
  host(from).send_packet(world_.now(), packet);
  world_.poke(from);
  return true;
}

std::optional<Address> Network::overlay(MachineId machine, bool v6) {
  const node::Node* node = this->node(machine);
  if (!node) return std::nullopt;
  for (const Address& address : node->self().addresses) {
    if (address.is_v4() != v6) return address;
  }
  return std::nullopt;
}

bool Network::knows(MachineId at, MachineId of) {
  const node::Node* node = this->node(at);
  if (!node) return false;
  const auto info = node->look().peer_info(world_.now(), host(of).id());
  return info && info->state == PeerState::kOnline;
}

bool Network::all_know_each_other() {
  for (const MachineId at : nodes_) {
    for (const MachineId of : nodes_) {
      if (at != of && !knows(at, of)) return false;
    }
  }
  return true;
}

bool Network::all_are_members() {
  return std::ranges::all_of(nodes_, [&](MachineId machine) {
    node::Node* const node = this->node(machine);
    swim::Agent* const agent = node ? node->cluster().agent() : nullptr;
    return !agent || agent->swim().alive_count() == nodes_.size();
  });
}

PathKind Network::path(MachineId from, MachineId to) {
  const node::Node* node = this->node(from);
  const auto info = node ? node->look().peer_info(world_.now(), host(to).id()) : std::nullopt;
  return info ? info->path.kind : PathKind::kNone;
}

std::string Network::describe(MachineId from, MachineId to) {
  const node::Node* node = this->node(from);
  const auto info = node ? node->look().peer_info(world_.now(), host(to).id()) : std::nullopt;
  if (!info) return "not known";
  std::string out(peer_state_name(info->state));
  out += ", " + std::string(path_kind_name(info->path.kind)) + " " + info->path.via +
         info->path.endpoint + " " + info->path.reason + "; hubs:";
  for (const node::HubStatus& hub : node->look().status(world_.now()).hubs) {
    out += " " + hub.name + " " + std::string(peer_state_name(hub.state));
  }
  return out;
}

bool Network::wait(Nanoseconds limit, const std::function<bool()>& until, Nanoseconds step) {
  const Instant end = world_.now() + limit;
  while (!until()) {
    if (world_.now() >= end) return false;
    world_.run_for(step);
  }
  return true;
}

}  // namespace ginnel::sim
